/** Requests to the EBS direct APIs, and the steps with snapshots that tests and the tour share. */

import { hash } from 'node:crypto';
import { http } from '../../src/base/aws/shapes/ebs.ts';
import { BLOCK_SIZE } from '../../src/keys/volume-host/layout.ts';
import type { S3Call, S3Options } from '../s3/s3-raw.ts';
import { type AnyCall, succeeded } from './any-service.ts';

/** Turns encryption by default off in the caller's account and Region. */
export async function allowUnencrypted(call: AnyCall, as?: S3Options): Promise<void> {
  succeeded(await call('ec2:DisableEbsEncryptionByDefault', {}, as));
}

export const blockOf = (fill: string | Buffer): Buffer => Buffer.alloc(BLOCK_SIZE, fill);

export const putInput = (SnapshotId: string, BlockIndex: number, BlockData: Buffer) => ({
  SnapshotId,
  BlockIndex,
  BlockData,
  DataLength: BlockData.length,
  Checksum: hash('sha256', BlockData, 'base64'),
  ChecksumAlgorithm: 'SHA256',
});

export function ebsClient(sendRaw: S3Call, common: S3Options = {}) {
  function send(
    operation: keyof typeof http,
    input: Readonly<Record<string, unknown>>,
    options: S3Options = {},
  ) {
    const binding = http[operation];
    const query = new URLSearchParams();
    const headers = { 'Content-Type': 'application/json', ...options.headers } as Record<string, string>;
    let path: string = binding.requestUri;
    for (const [member, location, name] of binding.input) {
      if (input[member] === undefined || location === 'payload') continue;
      const value = String(input[member]);
      if (location === 'uri') path = path.replace(`{${name}}`, value);
      else if (location === 'header') headers[name] = value;
      else query.set(name, value);
    }
    const body = operation === 'StartSnapshot' ? JSON.stringify(input) : ((input.BlockData as Buffer) ?? '');
    return sendRaw(binding.method, query.size > 0 ? `${path}?${query}` : path, {
      ...common,
      ...options,
      service: 'ebs',
      headers,
      body,
    });
  }
  const json = async (...args: Parameters<typeof send>) => JSON.parse(succeeded(await send(...args)));
  return {
    send,
    json,
    /** Returns the id of a completed snapshot whose blocks are filled with these values. */
    async upload(blocks: Readonly<Record<number, string | Buffer>>, start: object = {}): Promise<string> {
      const { SnapshotId } = await json('StartSnapshot', { VolumeSize: 1, ...start });
      for (const [index, fill] of Object.entries(blocks))
        await json('PutSnapshotBlock', putInput(SnapshotId, Number(index), blockOf(fill)));
      await json('CompleteSnapshot', { SnapshotId, ChangedBlocksCount: Object.keys(blocks).length });
      return SnapshotId;
    },
    /** Returns the first four bytes of each block. */
    async read(SnapshotId: string): Promise<Record<number, string>> {
      const found: Record<number, string> = {};
      for (const block of (await json('ListSnapshotBlocks', { SnapshotId })).Blocks)
        found[block.BlockIndex] = succeeded(await send('GetSnapshotBlock', { SnapshotId, ...block })).slice(
          0,
          4,
        );
      return found;
    },
  };
}
