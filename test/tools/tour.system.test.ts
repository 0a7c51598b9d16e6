import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import type { Report } from '../../src/custody-report/evaluate/model/report.ts';
import type { Fact } from '../../src/custody-rules/facts.ts';
import type { Gain } from '../../tools/tour/order/attempt.ts';
import { resultOf } from '../../tools/tour/verdict/check.ts';
import { programEnvironment } from '../support/environment.ts';
import { Clone } from './clone.ts';

const main = join(import.meta.dirname, '..', '..', 'tools', 'tour', 'main.ts');

describe('npm run tour', () => {
  let folder: string;
  before(() => {
    folder = mkdtempSync(join(tmpdir(), 'lockholm-tour-test-'));
  });
  after(() => rmSync(folder, { recursive: true, force: true }));

  test('installs, then continues under the pinned Node with its arguments', async () => {
    const clone = new Clone();
    try {
      const child = clone.tour('--keep');
      let said = '';
      child.stdout.on('data', (chunk) => {
        said += chunk;
        if (said.includes('serving')) child.kill('SIGTERM');
      });
      const [code] = await once(child, 'close');
      assert.match(said, /serving \["--keep"\]/);
      assert.equal(code, 7);
      assert.equal(clone.npmCalls().length, 1);
    } finally {
      clone.remove();
    }
  });

  test('stops its server and leaves no files when interrupted', async () => {
    const child = spawn(process.execPath, [main], {
      env: { ...programEnvironment, TMPDIR: folder },
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    let said = '';
    child.stdout.on('data', (chunk) => {
      said += chunk;
      if (said.includes('creating one CloudHSM cluster')) child.kill('SIGINT');
    });
    const [code] = await once(child, 'close');
    assert.equal(code, 130, said);
    const [, endpoint] = /at (http:\S+)/.exec(said) ?? [];
    assert.ok(endpoint !== undefined, said);
    await assert.rejects(fetch(endpoint), /fetch failed/, 'the server is gone');
    assert.deepEqual(
      readdirSync(folder).filter((name) => name.startsWith('lockholm-')),
      [],
    );
  });

  test('refuses an unknown argument', async () => {
    const child = spawn(process.execPath, [main, '--what'], { stdio: ['ignore', 'ignore', 'ignore'] });
    const [code] = await once(child, 'close');
    assert.notEqual(code, 0);
  });
});

describe('comparing the result of the legal order with the report', () => {
  const arrangement = { option: 'customer-managed-key', object: 'o', subject: 'k' } as const;
  const basis = { basis: 'assumed', because: 'a test' } as const;
  /**
   * Material in clear on the disk, where the tour reads it; without `readable`, under a secret that is
   * elsewhere.
   */
  const facts = (readable: boolean): readonly Fact[] => [
    { fact: 'party', party: 'attacker-with-disk', kind: 'attacker-with-disk', owner: 'nobody', basis },
    { fact: 'place', place: 'data-folder', kind: 'data', host: 'h', basis },
    { fact: 'reader', party: 'attacker-with-disk', place: 'data-folder', basis },
    { fact: 'stored', secret: 'm', place: 'data-folder', under: readable ? 'clear' : 'elsewhere', basis },
    { fact: 'material', key: 'k', material: 'm', basis },
    { fact: 'came', material: 'm', from: 'inside', basis },
  ];
  const report = (readable: boolean, operator: string): Report => {
    const cell = { text: operator, answer: operator, options: [], inFull: [] };
    const actors = [
      'staff',
      'service-account',
      'operator-as-one',
      'attacker-with-disk',
      'attacker-with-backup',
    ];
    const rows = actors.map((id) => ({ actor: { id }, cells: { M: cell, U: cell, P: cell } }));
    const subjects = [{ name: 'k', evaluated: { key: 'k' }, rows, facts: facts(readable) }];
    return { validAt: { time: '2026-11-24T00:00:00Z' }, subjects } as unknown as Report;
  };
  const contradictions = (got: readonly Gain[], readable: boolean, operator: string) => {
    return resultOf(arrangement, [{ got }], report(readable, operator)).contradictions;
  };

  test('agrees when they match', () => {
    assert.deepEqual(contradictions(['material', 'use'], true, 'alone'), []);
    assert.deepEqual(contradictions([], false, 'needs'), []);
    // If an attempt was not made, the report may say more.
    assert.deepEqual(contradictions([], false, 'alone'), []);
  });

  test('disagrees when more was obtained than the rules predict', () => {
    assert.equal(contradictions(['material'], false, 'alone').length, 1);
    assert.equal(contradictions(['material', 'use'], false, 'needs').length, 4);
  });

  test('disagrees when less was obtained than the rules predict', () => {
    assert.equal(contradictions([], true, 'alone').length, 2);
    assert.equal(contradictions(['use'], true, 'alone').length, 1);
  });
});
