/** The rules that apply to the console's code alone. */
import assert from 'node:assert/strict';
import { posix } from 'node:path';
import { test } from 'node:test';
import { importsOf, projectFiles, read, withoutComments } from './source.ts';

const files = projectFiles().filter((path) => /^console\/src\/.*\.tsx?$/.test(path));
const matching = (pattern: RegExp) => files.filter((path) => pattern.test(withoutComments(read(path))));

test('the console imports its own shipped dependencies, and from the server only base/, custody/ and its configuration', () => {
  const shipped = Object.keys(JSON.parse(read('console/package.json')).dependencies);
  const isAllowed = (from: string, name: string): boolean =>
    name.startsWith('.')
      ? /^(?:console\/src\/|src\/(?:base|custody)\/|src\/server\/processes\/api-process\/console\/config\.ts$)/.test(
          posix.join(from, '..', name),
        )
      : shipped.some((each) => `${name}/`.startsWith(`${each}/`));
  const problems = files.flatMap((path) =>
    importsOf(read(path)).flatMap((name) => (isAllowed(path, name) ? [] : [`${path} imports ${name}`])),
  );
  assert.ok(files.length > 20);
  assert.deepEqual(problems, []);
});

test('the console never parses text as HTML, and never uses Math.random', () => {
  assert.deepEqual(matching(/dangerouslySetInnerHTML|\.(?:inner|outer|insertAdjacent)HTML|Math\.random/), []);
  assert.deepEqual(matching(/DOMParser|createPolicy/), ['console/src/api/xml.ts']);
});

test("only signing in and the colour mode use the browser's storage", () => {
  const users = matching(/\b(?:localStorage|sessionStorage|indexedDB|document\.cookie)\b/);
  assert.deepEqual(
    users.filter((path) => !/^console\/src\/(?:sign-in\/|app\/theme\.ts)/.test(path)),
    [],
  );
});
