import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { endProofOf } from '../../../src/keys/volume-host/end-proof.ts';
import { BLOCK_SIZE } from '../../../src/keys/volume-host/layout.ts';
import { openLocalVolumes } from '../../../src/keys/volume-host/local.ts';
import { hasEnded } from '../../../src/keys/volume-host/nbd/dial.ts';
import {
  ACK,
  BLOCK_STATUS,
  FLUSH,
  GO,
  goData,
  isTlsRefusal,
  NbdClient,
  optionBytes,
  READ,
  requestBytes,
  STARTTLS,
  TRIM,
  WRITE,
  WRITE_ZEROES,
} from '../../support/nbd-client.ts';
import { rounds, seeded } from '../../support/random.ts';
import { newVolume } from '../../support/volume-host.ts';

const data = mkdtempSync(join(tmpdir(), 'lockholm-nbd-'));
const local = await openLocalVolumes(data);
const { client } = local;
after(async () => {
  await local[Symbol.asyncDispose]();
  rmSync(data, { recursive: true });
});
const SIZE = 4 * BLOCK_SIZE;
const EINVAL = 22;
const ENOSPC = 28;
const mine = await newVolume(client, SIZE);
const other = await newVolume(client, SIZE);

test('writes, trims and zeroes of any alignment read back on another connection', async () => {
  const volume = await newVolume(client, SIZE);
  using writer = await NbdClient.open(volume, volume.id);
  using reader = await NbdClient.open(volume);
  const random = seeded('alignments');
  const expected = Buffer.alloc(SIZE);
  for (let round = 0; round < rounds(50); round++) {
    const unit = random.pick([1, 512, 4096, BLOCK_SIZE]);
    const offset = random.below(SIZE / unit) * unit;
    const length = Math.min(
      SIZE - offset,
      Math.ceil((1 + random.below(random.pick([9000, 700_000]))) / unit) * unit,
    );
    const [command, flags] = random.pick([
      [WRITE, 0],
      [WRITE, 1],
      [WRITE, 0],
      [TRIM, 0],
      [WRITE_ZEROES, 0],
      [WRITE_ZEROES, 2],
    ] as const);
    const bytes = command === WRITE ? randomBytes(length) : Buffer.alloc(length);
    assert.equal((await writer.request(command, offset, command === WRITE ? bytes : length, flags)).error, 0);
    expected.set(bytes, offset);
    const around = expected.subarray(Math.max(0, offset - 5000), offset + length + 5000);
    assert.ok((await reader.read(around.byteOffset, around.length)).equals(around), `round ${round}`);
  }
  assert.equal((await writer.request(FLUSH, 0, 0)).error, 0);
  assert.ok((await reader.read(0, SIZE)).equals(expected));
});

test('concurrent writes to parts of one sector all take effect, between long reads', async () => {
  using first = await NbdClient.open(mine);
  using second = await NbdClient.open(mine);
  const bytes = randomBytes(300);
  const writes = [...bytes].map((byte, at) => (at % 2 ? first : second).write(at, Buffer.of(byte)));
  await Promise.all([...writes, first.read(0, SIZE), first.read(0, SIZE)]);
  assert.deepEqual(await first.read(0, bytes.length), bytes);
});

test('requests out of range get errors, change nothing and leave the connection usable', async () => {
  using nbd = await NbdClient.open(other);
  for (const [error, ...request] of [
    [EINVAL, READ, SIZE - 1, 2, 0],
    [EINVAL, READ, 2n ** 64n - 1n, 2, 0],
    [EINVAL, READ, 0, 2 ** 32 - 1, 0],
    [EINVAL, READ, 0, 0, 0],
    [EINVAL, READ, 0, 1, 0x80],
    [ENOSPC, WRITE, SIZE - 1, Buffer.of(1, 1), 0],
    [ENOSPC, WRITE, 2n ** 64n - 1n, Buffer.of(1, 1), 0],
    [EINVAL, TRIM, SIZE, 1, 0],
    [ENOSPC, WRITE_ZEROES, 0, SIZE + 1, 2],
    [EINVAL, BLOCK_STATUS, 0, 1, 0],
    [EINVAL, 99, 0, 1, 0],
  ] as [number, ...Parameters<NbdClient['request']>][])
    assert.equal((await nbd.request(...request)).error, error, `${request}`);
  assert.equal((await client.call('describe', other)).blocks, 0);
});

test('without TLS, a client learns nothing, and cannot slip an option into the session', async () => {
  using plain = await NbdClient.greet(mine.port);
  for (const code of [3, 6, GO])
    assert.deepEqual(await plain.option(code, goData(mine.id)), { type: 2 ** 31 + 5, before: [] });
  plain.socket.write(optionBytes(1, Buffer.from(mine.id)));
  assert.equal((await plain.rest()).length, 0);

  using eager = await NbdClient.greet(mine.port);
  eager.socket.write(Buffer.concat([optionBytes(STARTTLS), optionBytes(GO, goData(''))]));
  assert.equal((await eager.rest()).length, 20);
});

test('a wrong key, an unknown identity, an old TLS version and a resumed session are refused', async () => {
  await assert.rejects(NbdClient.open({ ...mine, psk: other.psk }), isTlsRefusal);
  await assert.rejects(NbdClient.open({ ...mine, identity: 'unknown' }), isTlsRefusal);
  await assert.rejects(NbdClient.secure(mine, { maxVersion: 'TLSv1.2', ciphers: 'PSK' }), isTlsRefusal);
  await assert.rejects(
    NbdClient.secure({ ...mine, psk: other.psk }, { ciphers: 'TLS_AES_256_GCM_SHA384' }),
    isTlsRefusal,
  );

  using own = await NbdClient.secure(other);
  const session = await new Promise<Buffer>((resolve) => own.socket.once('session', resolve));
  await assert.rejects(NbdClient.secure({ ...mine, psk: other.psk }, { session }), isTlsRefusal);
});

test('a key lists and opens only its own volume', async () => {
  using nbd = await NbdClient.secure(mine);
  const { type, before } = await nbd.option(3);
  assert.deepEqual([type, ...before.map((each) => each.toString('utf8', 4))], [ACK, mine.id]);
  assert.deepEqual(await nbd.option(GO, goData(other.id)), { type: 2 ** 31 + 6, before: [] });
  nbd.socket.write(optionBytes(1, Buffer.from(other.id)));
  assert.equal((await nbd.rest()).length, 0);
});

for (const message of ['detach', 'remove'] as const)
  test(`${message} closes all connections, and a delayed attach does not revive the key`, async () => {
    const volume = await newVolume(client, SIZE);
    const request = { ...volume, attachment: volume.identity, holders: [volume] };
    using open = await NbdClient.open(volume);
    using negotiating = await NbdClient.secure(volume);
    await client.call('attach', request);
    await assert.rejects(client.call('attach', { ...request, id: other.id, key: other.key }), {
      code: 'exists',
    });
    await open.read(0, 1);
    await client.call(message, request);
    await assert.rejects(open.read(0, 1), /closed/);
    await assert.rejects(negotiating.option(GO, goData('')), /closed/);
    await assert.rejects(client.call('attach', request), {
      code: message === 'detach' ? 'state' : 'not-found',
    });
    await assert.rejects(NbdClient.open(volume), isTlsRefusal);
  });

test('revoke closes the connections of one holder, and a delayed attach does not revive its key', async () => {
  const first = await newVolume(client, SIZE);
  const second = { ...first, identity: `${first.identity}-2`, psk: Buffer.alloc(32, 2) };
  const request = { ...first, attachment: first.identity, holders: [first, second] };
  await client.call('attach', request);
  await assert.rejects(NbdClient.open({ ...second, psk: first.psk }), isTlsRefusal);
  using kept = await NbdClient.open(first);
  using ended = await NbdClient.open(second);
  await client.call('revoke', second);
  await assert.rejects(ended.read(0, 1), /closed/);
  await client.call('attach', request);
  await assert.rejects(NbdClient.open(second), isTlsRefusal);
  await kept.read(0, 1);
});

test('an attachment has at most 16 connections', async () => {
  const volume = await newVolume(client, SIZE);
  using open = new DisposableStack();
  for (let count = 0; count < 16; count++) open.use(await NbdClient.open(volume));
  await assert.rejects(NbdClient.open(volume), isTlsRefusal);
  open.use(await NbdClient.open(mine));
  assert.deepEqual((await client.call('status', {})).problems, []);
});

test('a request with a wrong magic number ends the connection, and is not carried out', async () => {
  const volume = await newVolume(client, SIZE);
  using nbd = await NbdClient.open(volume);
  nbd.socket.write(Buffer.concat([requestBytes(WRITE, 0, 4).fill(0, 0, 1), Buffer.from('lost')]));
  await assert.rejects(nbd.receive(16), /the connection is closed/);
  using reader = await NbdClient.open(volume);
  assert.deepEqual(await reader.read(0, 4), Buffer.alloc(4));
});

test('a suspension outlasts a late attach and a late list, and ends with a newer list', async () => {
  const volume = await newVolume(client, SIZE);
  const { id, key, identity, psk } = volume;
  const suspend = (version: number, ...identities: string[]) =>
    client.call('suspend', { attachment: identity, version, identities });
  using open = await NbdClient.open(volume);
  await suspend(2, identity);
  await open.closed;
  await suspend(1);
  await client.call('disconnect', { attachment: identity });
  await client.call('attach', { id, attachment: identity, key, holders: [{ identity, psk }] });
  await assert.rejects(NbdClient.open(volume), isTlsRefusal);
  await suspend(3);
  using resumed = await NbdClient.open(volume);
  await resumed.read(0, 1);
});

test('the host proves the end of a key only after a revocation or a detachment, and the proof opens nothing', async () => {
  for (const name of ['revoke', 'detach'] as const) {
    const volume = { ...(await newVolume(client, SIZE)), host: '127.0.0.1' };
    const { identity } = volume;
    await client.call('suspend', { attachment: identity, version: 1, identities: [identity] });
    assert.equal(await hasEnded(volume), false);
    await client.call(name, { identity, attachment: identity });
    assert.equal(await hasEnded(volume), true);
    assert.equal(await hasEnded({ ...volume, psk: randomBytes(32) }), false);
    await assert.rejects(NbdClient.open({ ...volume, ...endProofOf(volume) }), isTlsRefusal);
  }
});
