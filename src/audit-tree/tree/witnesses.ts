/**
 * Asks a witness, an external service, to cosign a checkpoint (the signed size and root of the audit log's
 * Merkle tree): c2sp.org/tlog-witness. Replies are treated as untrusted input.
 */

import type { Witness } from '@lockholm/audit-verifier/log/witnesses';
import { messageOf } from '@lockholm/base/errors';
import { asConnectionError } from '@lockholm/base/net/connection-error';
import { createFetch, type Fetch } from '@lockholm/base/net/fetch';
import type { Proxies } from '@lockholm/base/net/proxy';
import { type Cosignature, findCosignature, parseNote, parseVerifierKey } from '@lockholm/base/tlog/note';
import type { TileTree } from '@lockholm/base/tlog/tiles';

const REPLY_MAX = 16 * 1024;
const TRIES = 3;

/** A witness did not cosign. The message never repeats its reply. */
export class WitnessError extends Error {
  override readonly name = 'WitnessError';
  /** If the witness claims to have cosigned a log that this one does not extend, the size of that log. */
  readonly conflictingSize: number | undefined;
  constructor(message: string, conflictingSize?: number) {
    super(message);
    this.conflictingSize = conflictingSize;
  }
}

export interface Submission {
  /** The checkpoint of `tree`, with the log's signature alone. */
  readonly note: string;
  readonly tree: Pick<TileTree, 'size' | 'proveConsistency'>;
  /** The size of the tree that the witness is believed to have cosigned last. */
  readonly oldSize: number;
  /** Ends the wait for a reply. */
  readonly signal: AbortSignal;
  readonly proxies: Proxies;
}

/**
 * Returns a verified cosignature. Rejects with WitnessError, or with TlogError if the tree's stored hashes
 * are damaged.
 */
export async function requestCosignature(witness: Witness, submission: Submission): Promise<Cosignature> {
  const { note, tree } = submission;
  let { oldSize } = submission;
  for (let tries = 0; tries < TRIES; tries += 1) {
    const proof = (await tree.proveConsistency(oldSize)).map((node) => `${node.toString('base64')}\n`);
    const { status, text } = await post(
      witness.url,
      `old ${oldSize}\n${proof.join('')}\n${note}`,
      submission,
    );
    if (status === 200) return cosignatureIn(text, note, witness);
    if (status === 403 || status === 404)
      throw new WitnessError('it does not know this log: give it the key from lockholm audit checkpoint');
    if (status === 422)
      throw new WitnessError(`it has cosigned another history of the first ${oldSize} entries`, 0);
    if (status !== 409) throw new WitnessError(`it answered with the status ${status}`);
    if (!/^(?:0|[1-9][0-9]{0,18})\n$/.test(text))
      throw new WitnessError('its reply 409 does not have a size');
    oldSize = Number(text);
    if (oldSize > tree.size)
      throw new WitnessError(`it has cosigned a longer log, of ${oldSize} entries`, oldSize);
  }
  throw new WitnessError('it keeps refusing the size that it names itself', 0);
}

function cosignatureIn(reply: string, note: string, { key }: Witness): Cosignature {
  let found: Cosignature | undefined;
  try {
    const { text } = parseNote(note);
    found = findCosignature({ ...parseNote(`\n\n${reply}`), text }, parseVerifierKey('witness', key));
  } catch (error) {
    throw new WitnessError(`its reply is refused: ${messageOf(error)}`);
  }
  if (found === undefined) throw new WitnessError('its reply has no cosignature by its key');
  return found;
}

/**
 * Returns the `fetch` with which the server reaches witnesses. Cosignatures are verified with the witness's
 * key, so any CA in the system's trust store is accepted for the connection.
 */
export const witnessFetch = (proxies: Proxies): Fetch =>
  createFetch({ hosts: 'configured', proxies, trust: 'system' }, { maxBytes: REPLY_MAX });

export const submissionUrl = (url: string): string => `${url.replace(/\/$/, '')}/add-checkpoint`;

async function post(url: string, body: string, { signal, proxies }: Submission) {
  try {
    const response = await witnessFetch(proxies)(submissionUrl(url), { method: 'POST', body, signal });
    return { status: response.status, text: await response.text() };
  } catch (error) {
    const { code, message, cause } = asConnectionError(error);
    if (code === 'ETOOLARGE') throw new WitnessError('its reply is too long');
    if (code === 'ETIMEDOUT') throw new WitnessError('it does not answer in time');
    // Other messages can repeat the witness's text, such as the names in its certificate.
    const reason = code === 'EPROXY' ? message : (Object(cause).code ?? 'no valid reply');
    throw new WitnessError(`it cannot be reached (${reason})`);
  }
}
