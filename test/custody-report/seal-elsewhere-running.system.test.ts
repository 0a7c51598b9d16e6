/**
 * Tests a running server's custody report after the operator or the tenant has taken the seal away, and the
 * report for the same server as if it were stopped.
 */
import assert from 'node:assert/strict';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { CreateKeyCommand } from '@aws-sdk/client-kms';
import { alone, both, needs, onlyThrough } from '../custody-rules/verdicts.ts';
import { allowOnDemandBackups } from '../support/server.ts';
import { commandOnly, startRunning } from './running.ts';

allowOnDemandBackups();

const actors = ['staff', 'service-account', 'operator-as-one', 'attacker-with-disk', 'attacker-with-backup'];
const by = { 'declared-by': 'A', 'declared-at': '2026-11-24' };
/** The file with the seal was on a stick that is in the machine no more. */
const takenAway = { fact: 'place', place: 'seal-file', kind: 'seal', until: '2026-11-24', ...by };

for (const [name, holder, helper] of [
  [
    'thieves need the seal holder for key material if the operator keeps the seal elsewhere',
    [],
    'seal holder',
  ],
  [
    'thieves need the tenant for key material if the tenant keeps the seal',
    [
      { fact: 'party', party: 'Example', kind: 'tenant', owner: 'tenant', ...by },
      { fact: 'holder', party: 'Example', secret: 'seal', ...by },
    ],
    'tenant',
  ],
] as const)
  test(name, async () => {
    const server = await startRunning([...commandOnly, takenAway, ...holder], (folder) => [
      ...['--seal', join(folder, 'seal')],
      // Thieves have a way to it.
      ...['--listen', '0.0.0.0:0'],
    ]);
    try {
      await rm(join(server.folder, 'seal'));
      const { KeyMetadata } = await server.kms.send(new CreateKeyCommand({}));
      const path = join(server.folder, 'backup');
      assert.equal((await server.command('backup', 'create', path)).code, 0);
      assert.deepEqual(await server.cells(KeyMetadata?.Arn ?? '', actors), [
        { material: onlyThrough('operator'), use: alone },
        both(alone),
        both(alone),
        { material: needs(helper), use: alone },
        both(needs(helper)),
      ]);
      // A passphrase's holder is one of the operator's people.
      const asOne = helper === 'tenant' ? both('not known') : both(alone);
      const part = both(needs(helper));
      assert.deepEqual(await server.cells(KeyMetadata?.Arn ?? '', actors, '--stopped'), [
        both(onlyThrough(helper)),
        // The service account could copy the key while the server was running.
        ...[both('not known'), asOne, part, part],
      ]);
    } finally {
      await server.stop();
    }
  });
