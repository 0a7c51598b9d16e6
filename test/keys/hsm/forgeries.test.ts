/** What a client refuses of an HSM: certificates, receipts, audit lines, and data to unlock. */
import assert from 'node:assert/strict';
import { type KeyObject, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { test } from 'node:test';
import type { TLSSocket } from 'node:tls';
import { DAY_MS } from '../../../src/base/clock.ts';
import { formatBackupHeader, readBackupHeader } from '../../../src/keys/hsm/backup/header.ts';
import {
  hsmCertificate,
  keyFingerprint,
  newKey,
  signingRequest,
  signWith,
  successorCertificate,
} from '../../../src/keys/hsm/certificates.ts';
import { HsmConnection } from '../../../src/keys/hsm/client/connection.ts';
import { checkPeer, type Trust } from '../../../src/keys/hsm/client/trust.ts';
import { unlock } from '../../../src/keys/hsm/client/unlock.ts';
import { formatSuperblock } from '../../../src/keys/hsm/files/superblock.ts';
import { auditLine, checkAudit, FIRST_PREVIOUS, lineHash } from '../../../src/keys/hsm/protocol/audit.ts';
import {
  checkChain,
  checkIssuer,
  parseCertificate,
  peerChain,
} from '../../../src/keys/hsm/protocol/chain.ts';
import { HsmError } from '../../../src/keys/hsm/protocol/errors.ts';
import {
  encodeReceipt,
  RECEIPT_PREFIX,
  readFamilyReceipt,
  readReceipt,
} from '../../../src/keys/hsm/protocol/receipts.ts';
import { formatCode } from '../../../src/keys/hsm/unlock/code.ts';
import { publicUnlockKey, unlockKeyOf, wrapToUnlockKey } from '../../../src/keys/hsm/unlock/wraps.ts';
import { makeCustomerCa } from '../../support/customer-ca.ts';
import { createStore, flipped, IDS, randomKey } from './store-fixture.ts';

const ca = makeCustomerCa(1);
const otherCa = makeCustomerCa(1);
const clusterKey = newKey();
const hsmKey = newKey();
const otherKey = newKey();
const family = keyFingerprint(clusterKey);
const otherPin = keyFingerprint(otherKey);
const cluster = ca.sign(signingRequest(clusterKey, IDS.clusterId));
const active = hsmCertificate(hsmKey, IDS, 'active', clusterKey, cluster);
const locked = hsmCertificate(hsmKey, IDS, 'locked', clusterKey, cluster);
const trust = { anchor: ca.certificate, allowLocked: false };
const untrusted = (message: RegExp) => ({ code: 'untrusted', message });

/**
 * Returns a socket whose peer has sent these certificates. As in Node, the last one can be its own issuer.
 */
function showing(...pems: readonly string[]): TLSSocket {
  const chain = pems.map((pem) => ({ raw: parseCertificate(pem).raw }));
  for (const [i, each] of chain.entries()) Object.assign(each, { issuerCertificate: chain[i + 1] ?? each });
  return { getPeerCertificate: () => chain[0] ?? {} } as TLSSocket;
}

test('a client refuses a chain that does not lead from an unlocked HSM to its cluster', () => {
  const chains = [
    [[], /shows no certificate$/],
    [[active], /no certificate of its cluster/],
    [[active, ca.certificate], /not the certificate of a cluster/],
    [[hsmCertificate(hsmKey, IDS, 'active', otherKey, cluster), cluster], /did not issue/],
    [[hsmCertificate(otherKey, IDS, 'active', hsmKey, locked), locked, cluster], /did not issue/],
    [[successorCertificate(hsmKey, clusterKey, cluster), cluster], /not an HSM certificate/],
    [[locked, cluster], /is locked/],
  ] as const;
  for (const [chain, why] of chains) assert.throws(() => checkPeer(showing(...chain), trust), untrusted(why));
  assert.throws(() => checkIssuer([], parseCertificate(cluster)), untrusted(/shows no certificate/));
  assert.throws(
    () =>
      checkChain(
        [parseCertificate(active)],
        parseCertificate(cluster),
        parseCertificate(otherCa.certificate),
      ),
    untrusted(/anchor did not sign/),
  );
  assert.equal(peerChain(showing(active, cluster, ca.certificate)).length, 3);
});

test('a client refuses a sound HSM that differs from anything that it has pinned', () => {
  const socket = showing(active, cluster);
  const pins: readonly (readonly [Trust, RegExp])[] = [
    [{ ...trust, anchor: otherCa.certificate }, /anchor did not sign/],
    [{ ...trust, anchor: 'garbage' }, /cannot be read/],
    [{ ...trust, clusterCertificate: otherPin }, /certificate of this cluster/],
    [{ ...trust, family: otherPin }, /certificate of this cluster/],
    [{ ...trust, clusterKey: otherPin }, /pinned cluster key/],
    [{ ...trust, clusterId: 'cluster-b' }, /belongs to cluster cluster-a/],
    [{ identity: otherPin }, /another identity/],
  ];
  for (const [pinned, why] of pins) assert.throws(() => checkPeer(socket, pinned), untrusted(why));
  assert.equal(checkPeer(socket, { ...trust, family, clusterKey: family }).hsmId, IDS.hsmId);
});

test('expired certificates are accepted only on request', (t) => {
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() + 2 * DAY_MS });
  const socket = showing(active, cluster);
  assert.throws(() => checkPeer(socket, trust), untrusted(/has expired/));
  assert.equal(checkPeer(socket, { ...trust, allowExpired: true }).isExpired, true);
});

test('a peer that hangs up during the handshake is unavailable', async () => {
  await using server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const address = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
  await assert.rejects(HsmConnection.connect({ address, trust }), { code: 'unavailable' });
});

const anchor = parseCertificate(ca.certificate);
const stated = { ...IDS, time: Date.now() };
function receiptOf(statement: string, certificate = active, key = hsmKey): Buffer {
  const signature = signWith(key)(Buffer.from(RECEIPT_PREFIX + statement));
  return encodeReceipt({ statement, certificate, clusterCertificate: cluster, signature });
}
const statementOf = (change = {}) => JSON.stringify({ ...stated, ...change });

test('a receipt counts only if the unlocked HSM that it names has signed it', () => {
  const forged = [
    [Buffer.from('garbage'), /not a receipt/],
    [receiptOf(statementOf(), active, otherKey), /signature is wrong/],
    [receiptOf(statementOf(), locked), /a locked HSM/],
    [receiptOf(statementOf({ hsmId: 'hsm-b' })), /the HSM that it names/],
    [receiptOf(statementOf({ clusterId: 'cluster-b' })), /the HSM that it names/],
  ] as const;
  for (const [receipt, why] of forged) {
    assert.throws(() => readReceipt(receipt, anchor), untrusted(why));
    assert.throws(() => readFamilyReceipt(receipt, family), untrusted(why));
  }
});

test('a statement is not parsed before its signer is known to be an unlocked HSM', () => {
  const stranger = hsmCertificate(hsmKey, IDS, 'active', otherKey, cluster);
  for (const certificate of [stranger, locked])
    for (const statement of ['garbage', 'null']) {
      const receipt = receiptOf(statement, certificate);
      assert.throws(() => readReceipt(receipt, anchor), { code: 'untrusted' });
      assert.throws(() => readFamilyReceipt(receipt, family), { code: 'untrusted' });
    }
});

test('a receipt from a time when the certificates were not valid counts only within its family', () => {
  const receipt = receiptOf(statementOf({ time: 0 }));
  assert.throws(() => readReceipt(receipt, anchor), untrusted(/has expired/));
  assert.equal(readFamilyReceipt(receipt, family).time, 0);
});

test('a sound receipt is refused under another CA, family or cluster key', () => {
  const receipt = receiptOf(statementOf());
  assert.deepEqual(readReceipt(receipt, anchor, family, family), stated);
  assert.throws(
    () => readReceipt(receipt, parseCertificate(otherCa.certificate)),
    untrusted(/anchor did not sign/),
  );
  assert.throws(() => readReceipt(receipt, anchor, otherPin), untrusted(/does not chain/));
  assert.throws(() => readFamilyReceipt(receipt, otherPin), untrusted(/does not chain/));
  assert.throws(() => readFamilyReceipt(receipt, family, otherPin), untrusted(/pinned cluster key/));
});

test('the check of an audit log names the first wrong line, and what is wrong with it', () => {
  const line = (sequence: number, previous: string) =>
    auditLine({ sequence, previous, boot: 1, time: 1, opcode: 'START', result: 'ok' }, undefined);
  const first = line(1, FIRST_PREVIOUS);
  const second = line(2, lineHash(first));
  assert.equal(checkAudit([first, second]).problem, undefined);
  for (const [wrong, problem] of [
    ['garbage\t-', 'form'],
    [second.replace('\t-', ''), 'form'],
    [`${second}\t-`, 'form'],
    [line(3, lineHash(first)), 'gap'],
    [line(2, FIRST_PREVIOUS), 'chain'],
  ] as const)
    assert.deepEqual(checkAudit([first, wrong]).problem, { at: 2, problem });
});

const code = randomBytes(16);
const wrapsOf = (key: KeyObject) => [wrapToUnlockKey(publicUnlockKey(unlockKeyOf(code)), key)];
const headerOf = (key: KeyObject, wrapped = key) =>
  formatBackupHeader({ clusterId: IDS.clusterId, clusterCertificate: cluster, wraps: wrapsOf(wrapped) }, key);
const RESTORING = { hsmId: '', clusterId: '' };

/** Unlocks a peer that shows this data. `onKey` answers when the client sends a key. */
function unlockPeer(peer: typeof IDS, shown: Buffer, onKey: () => unknown): Promise<void> {
  const call = async (name: string) => (name === 'beginUnlock' ? { locked: shown } : onKey());
  return unlock({ peer, call } as unknown as HsmConnection, formatCode(code));
}

test('a peer gets no key for data that is authentic but not its own', async (t) => {
  const { store, key } = createStore(t, wrapsOf);
  const superblock = formatSuperblock(store.facts ?? assert.fail());
  for (const [peer, shown, why] of [
    [{ ...IDS, hsmId: 'hsm-b' }, superblock, /sent the store of hsm-a/],
    [{ ...IDS, clusterId: 'cluster-b' }, superblock, /in cluster-a/],
    [IDS, headerOf(key), /did not send the store/],
    [RESTORING, superblock, /did not send a backup/],
    [RESTORING, headerOf(randomKey(), key), /belongs to other data/],
  ] as const)
    await assert.rejects(unlockPeer(peer, shown, assert.fail), untrusted(why));
});

test('an unlock is tried three times while the store is rewritten, and not again after a refusal', async () => {
  const failing = (...codes: HsmError['code'][]) =>
    unlockPeer(RESTORING, headerOf(randomKey()), () => {
      const next = codes.shift();
      if (next !== undefined) throw new HsmError(next, 'failed');
    });
  await failing('state', 'state');
  await assert.rejects(failing('state', 'state', 'state'), { code: 'state' });
  await assert.rejects(failing('tampered'), { code: 'tampered' });
});

test('a backup with another magic is refused', () => {
  const header = headerOf(randomKey());
  assert.throws(() => readBackupHeader(flipped(header, 0), () => undefined), {
    code: 'refused',
    message: /not a backup/,
  });
});
