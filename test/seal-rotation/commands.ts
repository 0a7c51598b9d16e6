import assert from 'node:assert/strict';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { decryptWithIdentities } from '../../src/base/crypto/age.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import type { SealState } from '../../src/keys/seal/state.ts';
import { createBackoff } from '../support/polling.ts';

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
export async function sealWhen(data: string, holds: (state: SealState) => unknown): Promise<SealState> {
  for (const pause = createBackoff(); ; await pause()) {
    const state = await callOperator(data, 'DescribeSeal', {}).catch(() => undefined);
    if (state !== undefined && holds(state)) return state;
  }
}

/** Waits until the server serves with this generation of the seal. Its socket answers before its API does. */
export async function awaitRotation(data: string, generation: number): Promise<SealState> {
  for (const pause = createBackoff(); ; await pause()) {
    const status = await callOperator(data, 'GetStatus', {}).catch(() => undefined);
    if (status === undefined || status.Endpoint === '') continue;
    if (status.SealState.Generation === generation && !status.SealState.Rotating) return status.SealState;
  }
}

export async function sendShares(data: string, ...names: readonly string[]): Promise<void> {
  const state = await sealWhen(data, () => true);
  for (const name of names) await callOperator(data, 'Unseal', { Share: await shareOf(name, state) });
}
