import assert from 'node:assert/strict';
import { test } from 'node:test';
import { licenceNotices, shippedLibraries } from '../../tools/release/dependencies.ts';
import { MOTO } from '../../tools/release/managed-policies.ts';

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

test('the notices name the release of moto from which the AWS managed policies are generated', () => {
  assert.ok(licenceNotices([]).includes(`===== Data from moto ${MOTO.version} (Apache-2.0) =====`));
});
