/**
 * Explains why a custody answer is "Not known". A doubt is a reason why the report cannot rule out access by
 * a party (a person, company or role), together with the step that would resolve it.
 */

import type { Evaluation } from './evaluate-facts.ts';
import type { FactOf } from './facts.ts';
import { decryptsSubject, exposuresTo } from './kept-secrets.ts';
import {
  ANYBODY,
  encryptedCopyName,
  LOCKED_COPY,
  OBJECT_KEY,
  SEAL,
  SESSION_KEY,
  TLS_ENDPOINT,
  UNENCRYPTED,
  VOLUME_KEY,
} from './names.ts';
import { doubtAbout, hasUnknownOrigin } from './rules/unknown.ts';

export { doubtAbout, hasUnknownOrigin };

/**
 * The text of a doubt. `because` continues a sentence that begins with the party's name. `settle` is the step
 * that resolves the doubt, as a sentence in the imperative.
 */
export type Doubt = Pick<FactOf<'unproven'>, 'because' | 'settle'>;

export const NEW_DATA =
  'Use a new key and bucket for new data, because data that was read cannot be taken back.';
export const ASK_OPERATOR = 'Ask the operator, whose report covers all accounts.';

/**
 * Returns the first doubt about a group of parties, and the party that the doubt concerns, which may be
 * `ANYBODY`. There is always a doubt if a result for that group is `not known`.
 */
export function doubtOf(
  evaluation: Evaluation,
  parties: readonly string[],
): (Doubt & { readonly party: string }) | undefined {
  const { world, materials } = evaluation;
  if (materials.length === 0)
    return { party: ANYBODY, because: 'may have a key that this report cannot see', settle: ASK_OPERATOR };
  const unproven = doubtAbout(world, parties);
  if (unproven !== undefined) return unproven;
  if (materials.some((material) => hasUnknownOrigin(world, material)))
    return {
      party: ANYBODY,
      because: 'may have a copy of the key, which has been outside this server',
      settle:
        'Use a new key, or have the operator name who has the only copy, with lockholm custody declare --only-copy.',
    };
  // The remaining doubts are about secrets that the parties could once copy (their `ever` facts).
  const exposures = exposuresTo(evaluation, parties);
  const decrypting = exposures.filter(({ material }) => decryptsSubject(evaluation, material));
  const worst = decrypting.find(({ material }) => material !== OBJECT_KEY) ?? decrypting[0];
  if (worst !== undefined) return { party: worst.party, ...(keptDoubts[worst.material] ?? KEPT_MATERIAL) };
  const locked = exposures.find(({ material }) => material.startsWith(LOCKED_COPY));
  if (locked !== undefined) return { party: locked.party, ...KEPT_HSM_FILES };
  const isCopy = ({ material }: FactOf<'ever'>) => materials.map(encryptedCopyName).includes(material);
  const other = exposures.find((each) => !isCopy(each)) ?? exposures[0];
  if (other === undefined) return undefined;
  const { party } = other;
  if (isCopy(other)) return { party, ...KEPT_COPY };
  // For a proxy that terminated TLS, the session key stands for the sessions that it saw.
  const ofServer = evaluation.parties.kind(party) === TLS_ENDPOINT ? [SEAL] : [SEAL, SESSION_KEY];
  const wasOnServer = exposures.some((each) => each.party === party && ofServer.includes(each.material));
  return { party, ...(wasOnServer ? KEPT_KEYS : KEPT_CREDENTIALS) };
}

/** An exposure of the seal outlasts a rotation, which keeps the credentials that open the seal's slots. */
const SEAL_STAYS_EXPOSED =
  'The report cannot verify that a rotation locks out someone who had the seal. If they can also get the server’s disk or a backup, this answer changes only on a new server.';

const KEPT_MATERIAL: Doubt = {
  because: 'could once copy the key material, and may have kept it',
  settle:
    'Re-encrypt the data under a new key. Deleting the key or replacing a machine does not erase a copy.',
};
const KEPT_COPY: Doubt = {
  because: 'may have kept an encrypted copy of the key material, which the seal decrypts',
  settle: `Rotate the seal, and re-encrypt the data under a new key. ${SEAL_STAYS_EXPOSED}`,
};
const KEPT_HSM_FILES: Doubt = {
  because: 'may have kept the files of the HSMs or their backups, which the unlock code decrypts',
  settle: 'Re-encrypt the data under a key in a new cluster.',
};
const KEPT_KEYS: Doubt = {
  because: 'once had access to the server, and may have kept keys',
  settle: `Rotate the seal, replace the access keys, and re-encrypt the data under a new key. ${SEAL_STAYS_EXPOSED}`,
};
const KEPT_CREDENTIALS: Doubt = {
  because: 'had credentials that may still work',
  settle: 'Re-encrypt the data under a new key to which those credentials give no access.',
};
/** Doubts for particular secrets that a party may have kept, by the secret's name. */
const keptDoubts: Readonly<Record<string, Doubt>> = {
  [OBJECT_KEY]: {
    because: 'may have kept the keys of individual objects, which a change of KMS key does not replace',
    settle: 'Upload the objects again, so that they get new keys, and erase the earlier copies.',
  },
  [VOLUME_KEY]: {
    because: 'could once copy the volume’s data key, which never changes, and may have kept it',
    settle:
      'Copy a snapshot under another KMS key, which creates a new data key, and delete the earlier volumes and snapshots.',
  },
  [UNENCRYPTED]: {
    because: 'could once read this content, which was stored unencrypted',
    settle: 'Use a new encrypted volume for new data, because data that was read cannot be taken back.',
  },
};
