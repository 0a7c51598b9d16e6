/**
 * CloudHSM v2 ids in the formats of its service model: `<kind>-[2-7a-zA-Z]{11,16}`, or `eni-` and hex digits.
 */
import { createHash } from 'node:crypto';
import { randomUUID } from '@lockholm/base/crypto/random';
import { type AccountRegion, PARTITION } from '@lockholm/base/ids';

const ALPHABET = 'abcdefghijklmnopqrstuvwxyz234567';
/** The number of random characters in the id of a cluster, an HSM or a backup. */
const LENGTH = 11;
/** The number of hexadecimal digits in the id of a network resource. */
const HEX = 17;

type Kind = 'cluster' | 'hsm' | 'backup';

/** Returns a new id with 55 random bits. */
export function newId(kind: Kind): string {
  const random = createHash('sha256').update(randomUUID()).digest().subarray(0, LENGTH);
  return `${kind}-${[...random].map((byte) => ALPHABET[byte % ALPHABET.length]).join('')}`;
}

const CLUSTER = /^(?:arn:[a-z-]+:cloudhsm:[a-z0-9-]+:[0-9]{12}:cluster\/)?(cluster-[2-7a-zA-Z]{11,16})$/;

/** Returns the id in a cluster's id or ARN; undefined if the text is neither. */
export const clusterIdIn = (text: string): string | undefined => CLUSTER.exec(text)?.[1];

/** Returns an id in EC2's format, derived from `of`. No such network resource exists. */
export const networkId = (kind: 'eni' | 'sg' | 'vpc', of: string): string =>
  `${kind}-${createHash('sha256').update(`${kind}\0${of}`).digest('hex').slice(0, HEX)}`;

export const clusterArn = ({ account, region }: AccountRegion, id: string): string =>
  `arn:${PARTITION}:cloudhsm:${region}:${account}:cluster/${id}`;
export const backupArn = ({ account, region }: AccountRegion, id: string): string =>
  `arn:${PARTITION}:cloudhsm:${region}:${account}:backup/${id}`;
