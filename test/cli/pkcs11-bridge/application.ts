/** An application that writes p11-kit's frames itself, to a bridge in this process. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { PassThrough } from 'node:stream';
import { Reader } from '../../../src/base/wire/codec.ts';
import { functions, serveApplication, signatureOf } from '../../../src/cli/pkcs11-bridge/bridge.ts';
import type { BridgedCluster } from '../../../src/cli/pkcs11-bridge/cluster.ts';
import {
  type AttributeValues,
  attributeKind,
  templateOf,
} from '../../../src/keys/hsm/protocol/attributes.ts';
import { CKF, CKU_USER, resultName } from '../../../src/keys/pkcs11/constants.ts';
import { ALICE } from '../../support/hsm-cluster.ts';

export type FunctionName = keyof typeof functions;

export const u32 = (value: number): Buffer => Buffer.from(value.toString(16).padStart(8, '0'), 'hex');
export const ulong = (value: number): Buffer => Buffer.concat([u32(0), u32(value)]);
export const array = (bytes: Uint8Array): Buffer => Buffer.concat([u32(bytes.length), bytes]);
export const input = (bytes: Uint8Array | string): Buffer =>
  Buffer.concat([Buffer.of(1), array(Buffer.from(bytes))]);
/** In the encoding of version 2. */
export const mechanism = (type: number, ...parameter: readonly Buffer[]): Buffer =>
  Buffer.concat([u32(type), ...(parameter.length === 0 ? [] : [Buffer.of(1), ...parameter])]);

export function template(values: AttributeValues): Buffer {
  const attributes = templateOf(values).map(({ type, value }) =>
    Buffer.concat([
      u32(type),
      Buffer.of(1),
      u32(value.length),
      attributeKind(type) === 'bytes' ? array(value) : value,
    ]),
  );
  return Buffer.concat([u32(attributes.length), ...attributes]);
}

export const body = (name: FunctionName, ...values: readonly Buffer[]): Buffer =>
  Buffer.concat([u32(functions[name].id), array(Buffer.from(signatureOf(functions[name].takes))), ...values]);
export const frame = (number: number, content: Buffer): Buffer =>
  Buffer.concat([u32(number), u32(0), u32(content.length), content]);

/** An output buffer that is large enough for every test. */
export const ROOMY = u32(8 * 1024 * 1024);
export const PIN = `${ALICE.user}:${ALICE.password}`;

export class TestApplication {
  readonly toBridge = new PassThrough();
  readonly fromBridge = new PassThrough();
  /** Resolves when the bridge has ended the connection. */
  readonly ended: Promise<void>;
  #hasVersion = false;

  constructor(cluster: BridgedCluster, version = 2) {
    this.ended = serveApplication(cluster, this.toBridge, this.fromBridge);
    this.toBridge.write(Buffer.of(version));
  }

  /** Returns the name of the return value, and a reader of the results. One call may run at a time. */
  async send(content: Buffer): Promise<{ readonly result: string; readonly reader: Reader }> {
    this.toBridge.write(frame(7, content));
    if (!this.#hasVersion) assert.ok((await this.#read(1)).readUInt8() <= 1);
    this.#hasVersion = true;
    const header = await this.#read(12);
    assert.deepEqual([header.readUInt32BE(0), header.readUInt32BE(4)], [7, 0]);
    const reader = new Reader(await this.#read(header.readUInt32BE(8)));
    const [id] = [reader.u32(), reader.text()];
    return { result: id === 0 ? resultName(BigInt(reader.u64())) : 'CKR_OK', reader };
  }

  result = async (name: FunctionName, ...values: readonly Buffer[]): Promise<string> =>
    (await this.send(body(name, ...values))).result;

  async call(name: FunctionName, ...values: readonly Buffer[]): Promise<Reader> {
    const { result, reader } = await this.send(body(name, ...values));
    assert.equal(result, 'CKR_OK', name);
    return reader;
  }

  /** Calls a function that returns a handle. */
  handle = async (name: FunctionName, ...values: readonly Buffer[]): Promise<Buffer> =>
    (await this.call(name, ...values)).raw(8);

  /** Calls a function that returns bytes, or only their number. */
  async output(name: FunctionName, ...values: readonly Buffer[]): Promise<Buffer | number> {
    const reader = await this.call(name, ...values);
    return reader.u8() === 1 ? reader.bytes() : reader.u32();
  }

  open = (flags: number = CKF.RW_SESSION): Promise<Buffer> =>
    this.handle('C_OpenSession', ulong(0), ulong(CKF.SERIAL_SESSION | flags));

  /** Opens a session and logs in. */
  async login(pin = PIN): Promise<Buffer> {
    const session = await this.open();
    await this.call('C_Login', session, ulong(CKU_USER), input(pin));
    return session;
  }

  /** Returns the number of objects that match. */
  async count(session: Buffer, values: AttributeValues): Promise<number> {
    await this.call('C_FindObjectsInit', session, template(values));
    const reader = await this.call('C_FindObjects', session, u32(1000));
    await this.call('C_FindObjectsFinal', session);
    reader.u8();
    return reader.u32();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.toBridge.end();
    await this.ended;
  }

  async #read(size: number): Promise<Buffer> {
    for (;;) {
      const bytes: Buffer | null = this.fromBridge.read(size);
      if (bytes !== null) return bytes;
      await once(this.fromBridge, 'readable');
    }
  }
}
