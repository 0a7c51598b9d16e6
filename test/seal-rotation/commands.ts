import assert from 'node:assert/strict';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { decryptWithIdentities } from '../../src/base/crypto/age.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import type { SealState } from '../../src/keys/seal/state.ts';
import { waitFor } from '../support/polling.ts';

export const shareHolders = await Promise.all(
  ['ana', 'ben', 'cho'].map(async (Name) => {
    const identity = await generateX25519Identity();
    return { Name, identity, Recipient: await identityToRecipient(identity) };
  }),
);

export const twoOfThree = {
  Kind: 'quorum',
  Threshold: 2,
  Holders: shareHolders.map(({ Name, Recipient }) => ({ Name, Recipient })),
} as const;

/** Returns a share holder's decrypted share of the newest quorum. */
export async function shareOf(name: string, { Slots }: SealState): Promise<string> {
  const share = Slots.flatMap(({ Holders = [] }) => Holders).findLast(({ Name }) => Name === name);
  const identity = shareHolders.find(({ Name }) => Name === name)?.identity ?? '';
  return (await decryptWithIdentities(identity, share?.Share ?? '')) ?? assert.fail(`${name} has no share`);
}

/** Waits until a server answers on the folder with such a state. */
export function sealWhen(data: string, holds: (state: SealState) => unknown): Promise<SealState> {
  return waitFor(`a state of the seal for which ${holds}`, async () => {
    const state = await callOperator(data, 'DescribeSeal', {}).catch(() => undefined);
    return state !== undefined && Boolean(holds(state)) && state;
  });
}

/** Waits until the server serves with this generation of the seal. Its socket answers before its API does. */
export function awaitRotation(data: string, generation: number): Promise<SealState> {
  return waitFor(`generation ${generation} of the seal`, async () => {
    const status = await callOperator(data, 'GetStatus', {}).catch(() => undefined);
    if (status === undefined || status.Endpoint === '') return undefined;
    return status.SealState.Generation === generation && !status.SealState.Rotating && status.SealState;
  });
}

export async function sendShares(data: string, ...names: readonly string[]): Promise<void> {
  const state = await sealWhen(data, () => true);
  for (const name of names) await callOperator(data, 'Unseal', { Share: await shareOf(name, state) });
}
