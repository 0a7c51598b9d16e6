import assert from 'node:assert/strict';
import { test } from 'node:test';
import { licenceNotices, shippedLibraries } from '../../tools/release/dependencies.ts';

test('each shipped library has a notice, even if its package has no licence file', () => {
  const sections = licenceNotices(shippedLibraries())
    .split(/^===== /m)
    .slice(1);
  assert.deepEqual(
    sections.filter((section) => !section.trim().includes('\n')),
    [],
  );
  assert.match(
    sections.find((section) => section.startsWith('pgpass ')) ?? '',
    /Permission is hereby granted/,
  );
});
