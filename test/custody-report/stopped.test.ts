/**
 * Evaluates the facts of a running server as if its machine were off. The verdicts must equal those of a
 * server that is really stopped.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { factsWhileStopped } from '../../src/custody-report/evaluate/simulate/stopped-server.ts';
import type { Facts } from '../../src/custody-rules/facts.ts';
import { type Arrangement, arrange, cluster, type Hsm } from '../custody-rules/arrangement.ts';
import { cellsOf } from '../custody-rules/cells.ts';
import { alone, both, needs, onlyThrough } from '../custody-rules/verdicts.ts';

const off = (facts: Facts) => cellsOf(factsWhileStopped(facts, 'host'));
const hsm = (change: Partial<Hsm>, more: Partial<Arrangement> = {}) =>
  arrange({ inKms: 'never', hsm: { ...cluster, ...change }, ...more });

const actors = ['staff', 'service-account', 'operator-as-one', 'attacker-with-disk', 'attacker-with-backup'];
const reached = (facts: Facts) => {
  const cells = off(facts);
  return actors.map((actor) => ({ material: cells.get(`${actor} M`), use: cells.get(`${actor} U`) }));
};

test('with the machine off, a server whose seal the tenant holds gets the verdicts of a stopped one', () => {
  assert.deepEqual(off(arrange({ seal: 'tenant' })), cellsOf(arrange({ seal: 'tenant', running: false })));
});

test('with the machine off, key stores disconnect and HSMs lock', () => {
  const withStoppedHsms = cellsOf(hsm({ state: 'stopped', connected: false }, { running: false }));
  assert.deepEqual(off(hsm({ connected: false })), withStoppedHsms);
  assert.deepEqual(off(hsm({})), withStoppedHsms);
});

test('an actor who has both the seal and the sealed data can read it', () => {
  const open = [both(onlyThrough('operator')), both(alone), both(alone), both(alone)];
  assert.deepEqual(reached(arrange({})), [...open, both(needs('seal holder'))]);
  assert.deepEqual(reached(hsm({ mode: 'automatic' })), [...open, both(needs('seal holder', 'tenant'))]);
  const apart = hsm({ mode: 'automatic' }, { seal: 'tenant' });
  assert.deepEqual(reached(apart), [
    both(onlyThrough('tenant')),
    both(needs('tenant')),
    both(needs('tenant')),
    both(needs('tenant')),
    both(needs('tenant')),
  ]);
});

test('HSMs on another machine keep running, and accept the password stored on this one', () => {
  const connected = hsm({ host: 'tenant' });
  assert.deepEqual(reached(connected).slice(0, 3), [
    { material: onlyThrough('tenant'), use: onlyThrough('operator', 'tenant') },
    { material: needs('tenant'), use: alone },
    { material: needs('tenant'), use: alone },
  ]);
  const sealedApart = hsm({ host: 'tenant' }, { seal: 'tenant' });
  assert.deepEqual(reached(sealedApart).slice(0, 3), [
    both(onlyThrough('tenant')),
    both(needs('tenant')),
    both(needs('tenant')),
  ]);
});

test('no plaintext passes through a machine that is off', () => {
  for (const [cell, text] of off(arrange({})))
    if (cell.endsWith(' P')) assert.equal(text, 'nobody on record', cell);
});
