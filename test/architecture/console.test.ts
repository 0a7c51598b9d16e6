/** The rules that apply to the console's code alone. The rule on its imports is in import-rules.ts. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { projectFiles, read, withoutComments } from './source.ts';

const files = projectFiles().filter((path) => /^console\/src\/.*\.tsx?$/.test(path));
const matching = (pattern: RegExp) => files.filter((path) => pattern.test(withoutComments(read(path))));

test('the rules below see the console’s files', () => assert.ok(files.length > 20));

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
