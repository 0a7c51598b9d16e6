import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withoutTarget } from '../fuzz/parsers.ts';
import { projectFiles, read, sourceFiles } from './source.ts';

const PARSER =
  /^export (?:(?:async )?function\*?|const|class) ((?:parse|decode)\w*|(?=[A-Z])\w*(?:Parser|Decoder|Reader))\b/gm;
const MESSAGE_TABLE = /^export const (\w*[mM]essages|to[A-Z]\w*) = \{/gm;

const parsers = sourceFiles().flatMap((path) =>
  [PARSER, MESSAGE_TABLE]
    .flatMap((pattern) => [...read(path).matchAll(pattern)])
    .map(([, name]) => `${path.slice('src/'.length)}#${name}`),
);

// The linter refuses unused imports, so a target uses whatever its file imports.
const fuzzed = projectFiles()
  .filter((path) => path.startsWith('test/fuzz/targets/'))
  .flatMap((path) => [...read(path).matchAll(/^import \{([^}]*)\} from '[./]*src\/(.*)'/gm)])
  .flatMap(([, names = '', file]) => names.split(',').map((name) => `${file}#${name.trim().split(' ')[0]}`));
const others = parsers.filter((parser) => !fuzzed.includes(parser));

const exemptions = Object.values(withoutTarget).flat();
const covers = (exemption: string, parser: string): boolean =>
  exemption.includes('#') ? parser === exemption : parser.startsWith(exemption);

test('each parser has a target in test/fuzz/targets/, or a reason in test/fuzz/parsers.ts', () => {
  assert.deepEqual(
    others.filter((parser) => !exemptions.some((exemption) => covers(exemption, parser))),
    [],
  );
});

test('each reason is for a parser that exists and has no target', () => {
  assert.deepEqual(
    exemptions.filter((exemption) => !others.some((parser) => covers(exemption, parser))),
    [],
  );
});
