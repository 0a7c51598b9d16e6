import assert from 'node:assert/strict';
import { createSecretKey, hash, sign } from 'node:crypto';
import { test } from 'node:test';
import { digestHash, parseDigest } from '../../../src/audit-verifier/log/account-digest.ts';
import { leafHash } from '../../../src/audit-verifier/log/entry.ts';
import { verifyEntries } from '../../../src/audit-verifier/log/whole-log.ts';
import { checkWitnesses } from '../../../src/audit-verifier/log/witnesses.ts';
import {
  checkpointText,
  isStatementSigned,
  openCheckpoint,
  statementMessage,
} from '../../../src/base/tlog/checkpoint.ts';
import { EMPTY_ROOT, rootOf, verifyConsistency, verifyInclusion } from '../../../src/base/tlog/merkle.ts';
import {
  findCosignature,
  parseNote,
  parseVerifierKey,
  signatureLine,
  verifierKey,
  verifyNote,
} from '../../../src/base/tlog/note.ts';
import { TileTree, TreeEdge } from '../../../src/base/tlog/tiles.ts';
import { deriveLogKey } from '../../../src/keys/engine/log-key.ts';
import { hex, readVectors } from '../../support/vectors.ts';

const vectors = readVectors<{
  tree: { leaves: string[]; root: string };
  note: Record<'key' | 'signed', string>;
  log: Record<
    'materialIdKey' | 'key' | 'checkpoint' | 'witness' | 'statement' | 'signature' | 'digest',
    string
  >;
}>('log-tree');
const malformed = { code: 'malformed' };
const mismatch = { code: 'mismatch' };

const leaves = Buffer.concat(Array.from({ length: 66_000 }, (_, i) => hash('sha256', String(i), 'buffer')));
const slice = (from: number, to: number) => leaves.subarray(32 * from, 32 * to);
const headAt = (size: number) => ({ size, root: rootOf(slice(0, size)) });

/** Appends the leaves from `blank` on, in two parts. */
function build(size: number, blank = 0) {
  const edge = TreeEdge.blank(blank);
  const middle = Math.floor((blank + size) / 2);
  for (const part of [slice(blank, middle), slice(middle, size)]) edge.append(part);
  const tiles = new Map(edge.changed.map(({ level, index, hashes }) => [`${level}/${index}`, hashes]));
  return {
    edge,
    tiles,
    open: (first = blank) =>
      TileTree.open(edge, first, async (level, index) => tiles.get(`${level}/${index}`)),
  };
}

test('the root and the signed note of published vectors are reproduced', () => {
  const hashes = vectors.tree.leaves.map((leaf) => leafHash(hex(leaf)));
  assert.equal(rootOf(Buffer.concat(hashes)).toString('hex'), vectors.tree.root);
  assert.equal(digestHash(hashes), vectors.log.digest);
  const key = parseVerifierKey('log', vectors.note.key);
  verifyNote(parseNote(vectors.note.signed), key);
  assert.throws(() => verifyNote(parseNote(`x${vectors.note.signed}`), key), mismatch);
});

test('the key, the checkpoint, its cosignature and a statement match the vectors', () => {
  const { log } = vectors;
  const secret = deriveLogKey(createSecretKey(hex(log.materialIdKey)));
  const key = parseVerifierKey('log', log.key);
  const checkpoint = openCheckpoint(log.checkpoint, key);
  const text = checkpointText(checkpoint);
  assert.ok(
    log.checkpoint.startsWith(`${text}\n${signatureLine(key, sign(null, Buffer.from(text), secret))}`),
  );
  const witness = parseVerifierKey('witness', log.witness);
  assert.ok(findCosignature(checkpoint.note, witness));
  assert.throws(() => findCosignature({ ...checkpoint.note, text: `x${text}` }, witness), mismatch);
  assert.throws(
    () => openCheckpoint(log.checkpoint, verifierKey('log', key.name, witness.publicKey)),
    mismatch,
  );
  const content = Buffer.from(log.statement);
  assert.ok(isStatementSigned(key, 'custody-report', content, hex(log.signature)));
  assert.ok(!isStatementSigned(key, 'custody-report', Buffer.from('other'), hex(log.signature)));
  assert.throws(
    () => parseNote(`${statementMessage('custody-report', Buffer.alloc(32, 65))}\n\n— a AAAAAAAA\n`),
    malformed,
  );
});

test('malformed notes, keys and digests are refused', () => {
  const { checkpoint, key, witness } = vectors.log;
  for (const note of [
    '',
    checkpoint.trim(),
    `${checkpoint}x\n`,
    checkpoint.replace('\n8\n', '\n08\n'),
    checkpoint.repeat(300),
    checkpoint + '— a AAAAAAAA\n'.repeat(100),
    `${checkpoint}— ${'a'.repeat(70_000)} AAAAAAAA\n`,
    `${checkpoint}— \u001b AAAAAAAA\n`,
  ])
    assert.throws(() => openCheckpoint(note, parseVerifierKey('log', key)), malformed);
  for (const text of [
    '',
    witness,
    `x${key}`,
    key.slice(0, -4),
    verifierKey('log', 'a\u001b', Buffer.alloc(32)).text,
  ])
    assert.throws(() => parseVerifierKey('log', text), malformed);
  for (const json of [
    '',
    '{',
    'null',
    `{"additionalEventData":{"from":0,"to":1,"count":2,"hash":"${'0'.repeat(64)}","previous":""}}`,
    '{"additionalEventData":{"from":0,"to":1,"count":1,"hash":"x","previous":""}}',
  ])
    assert.throws(() => parseDigest({ body: Buffer.from('s'.repeat(16) + json) }), malformed);
});

test('tiles give every proof of small trees, and those at the borders of tiles', async () => {
  const small = Array.from({ length: 18 }, (_, i) => i + 1);
  const heads = [...small, 255, 256, 257, 513, 65_536, 65_537, 66_000].map(headAt);
  const tree = await build(66_000).open();
  for (const head of heads) {
    if (head.size <= 65_536) assert.deepEqual(build(head.size).edge.root, head.root);
    for (const old of heads.filter(({ size }) => size <= head.size)) {
      const index = old.size - 1;
      verifyInclusion(slice(index, old.size), index, head, await tree.proveInclusion(index, head.size));
      verifyConsistency(old, head, await tree.proveConsistency(old.size, head.size));
    }
  }
  await tree.requireExtends({ size: 0, root: EMPTY_ROOT });
});

test('a proof that is changed, cut or for another tree is refused', async () => {
  const tree = await build(21).open();
  const wrong = Buffer.alloc(32);
  for (const size of [4, 7, 21]) {
    const old = headAt(size);
    const leaf = slice(size - 1, size);
    const checks = [
      [await tree.proveConsistency(size), (proof: readonly Buffer[]) => verifyConsistency(old, tree, proof)],
      [
        await tree.proveInclusion(size - 1),
        (proof: readonly Buffer[]) => verifyInclusion(leaf, size - 1, tree, proof),
      ],
    ] as const;
    for (const [proof, check] of checks) {
      assert.throws(() => check([...proof, wrong]), malformed);
      for (const i of proof.keys()) {
        assert.throws(() => check(proof.with(i, wrong)), mismatch);
        assert.throws(() => check(proof.with(i, wrong.subarray(1))), malformed);
      }
    }
    await assert.rejects(tree.requireExtends({ size, root: wrong }), mismatch);
  }
  await assert.rejects(tree.requireExtends(headAt(22)), /a tree of 21 entries does not extend one of 22/);
  await assert.rejects(tree.requireExtends({ size: 0, root: wrong }), mismatch);
  await assert.rejects(tree.proveInclusion(0, 22), /has 21 entries, not 22/);
  assert.throws(() => verifyInclusion(slice(0, 2), 0, headAt(1), []), malformed);
  for (const index of [-1, 0.5, 21]) await assert.rejects(tree.proveInclusion(index), malformed);
});

test('a tile that is missing, cut or changed is named', async () => {
  const { tiles, open } = build(600);
  tiles.set('0/1', slice(0, 256));
  await assert.rejects((await open()).leaf(300), /tile 0\/1 does not match the tile above it/);
  tiles.set('0/1', slice(256, 512).subarray(1));
  await assert.rejects((await open()).leaf(300), /tile 0\/1 has 8191 bytes/);
  tiles.set('0/1', slice(256, 511));
  await assert.rejects((await open()).leaf(300), /tile 0\/1 has 8160 bytes/);
  tiles.delete('0/1');
  await assert.rejects((await open()).leaf(300), /tile 0\/1 is missing/);
  tiles.set('0/2', slice(0, 88));
  await assert.rejects(open(), /the last tiles do not match the root/);
});

test('blank leaves need no tiles, and real leaves cannot pass as blank', async () => {
  const { tiles, open } = build(66_000, 65_900);
  const tree = await open();
  assert.equal(tiles.size, 3);
  assert.deepEqual(
    tree.root,
    rootOf(Buffer.concat([Buffer.alloc(32 * 65_900, leafHash(hex(''))), slice(65_900, 66_000)])),
  );
  await tree.requireBlank();
  verifyInclusion(slice(65_950, 65_951), 65_950, tree, await tree.proveInclusion(65_950));
  await assert.rejects((await open(65_901)).requireBlank(), mismatch);
});

test('a list of witnesses is short, and has distinct keys and plain URLs', () => {
  const witness = (n: number, url = 'https://w.example') => ({
    key: verifierKey('witness', `w${n}`, Buffer.alloc(32, n % 100)).text,
    url,
  });
  checkWitnesses([witness(1), witness(2)]);
  for (const all of [
    [witness(1), witness(101)],
    [witness(1, 'https://a:b@w.example')],
    Array.from({ length: 9 }, (_, n) => witness(n)),
  ])
    assert.throws(() => checkWitnesses(all), malformed);
});

test('a journal must have each entry of its tree once, unless retention has removed it', async () => {
  const entries = ['a', 'b', 'c'].map((text, index) => {
    const envelope = Buffer.from(`{"body":"${hash('sha256', text)}"}`);
    return { index, id: text, envelope, body: Buffer.from(text) };
  });
  const edge = TreeEdge.blank(0);
  edge.append(Buffer.concat(entries.map(({ envelope }) => leafHash(envelope))));
  const readTile = async () => edge.changed[0]?.hashes;
  const tree = await TileTree.open(edge, 0, readTile);
  function verify(indexes: readonly number[], retained = 0, change = {}) {
    async function* read() {
      for (const index of indexes) yield { ...entries[index], ...change } as never;
    }
    const log = { readTile, read, checksBodies: false, firstRetained: async () => retained };
    return verifyEntries(tree, 0, log, Number, Boolean);
  }
  assert.equal((await verify([1, 2], 1)).removed, 1);
  await assert.rejects(verify([0, 2]), /entry 1 is missing/);
  await assert.rejects(verify([0, 1]), /entry 2 is missing/);
  await assert.rejects(verify([0, 0, 1, 2]), /entry 0 is in the audit log twice/);
  await assert.rejects(verify([], 3), /none of the 3 entries/);
  await assert.rejects(verify([0, 1, 2], 0, { body: Buffer.from('a') }), /body of entry 1 does not match/);
  await assert.rejects(verify([0, 1, 2], 0, { envelope: entries[0]?.envelope }), /entry 1 is not the one/);
});
