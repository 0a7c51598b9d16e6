/**
 * Creates and parses the block tokens and page tokens of the EBS direct APIs. Tokens are not signed: they
 * only catch a client's mistakes, and every call is authorized separately.
 */

import type { ListSnapshotBlocksRequest } from '@lockholm/base/aws/shapes/ebs';
import { DAY_MS } from '@lockholm/base/clock';
import { BLOCK_SIZE } from '@lockholm/keys/volume-host/layout';
import { MAX_PAGE } from '@lockholm/keys/volume-host/messages';
import type { SnapshotRecord } from '../../index.ts';
import { invalid } from '../errors.ts';

const LIFETIME_MS = 7 * DAY_MS;
const MAX_INDEX = 2 ** 31 - 1;

export const blockToken = (id: string, index: number, now: number): string =>
  btoa(`${id} ${index} ${now + LIFETIME_MS}`);

/** Returns the block index in a token, or undefined if the token is of another snapshot or has expired. */
export function indexInToken(token: string, id: string, now: number): number | undefined {
  const [named, index = '', expiry] = Buffer.from(token, 'base64').toString().split(' ');
  return named === id && /^[0-9]{1,9}$/.test(index) && Number(expiry) > now ? Number(index) : undefined;
}

/** Returns the range that a listing asks for. As on AWS, a page token overrides the starting index. */
export function rangeOf(
  { NextToken, StartingBlockIndex = 0, MaxResults = MAX_PAGE }: Omit<ListSnapshotBlocksRequest, 'SnapshotId'>,
  id: string,
  now: number,
) {
  const from =
    NextToken === undefined ? Math.min(StartingBlockIndex, MAX_INDEX) : indexInToken(NextToken, id, now);
  if (from === undefined) throw invalid('INVALID_PAGE_TOKEN', 'The page token is invalid or has expired.');
  return { from, limit: MaxResults };
}

/** Returns the response members that ListSnapshotBlocks and ListChangedBlocks share. */
export const pageOf = ({ id, size }: SnapshotRecord, next: number | undefined, now: number) => ({
  BlockSize: BLOCK_SIZE,
  VolumeSize: size,
  ExpiryTime: now + LIFETIME_MS,
  NextToken: next === undefined ? undefined : blockToken(id, next, now),
});
