/** Explains why an answer is "Not known", and names the fact or step that would settle it. */

import type { FactOf } from './facts.ts';
import { exposuresToFormerParties } from './former-parties.ts';
import type { Judged } from './judge.ts';
import { ANYBODY, OBJECT_KEY, UNENCRYPTED } from './names.ts';
import { doubtAbout, hasUnknownOrigin } from './rules/unknown.ts';

/**
 * `because` continues a sentence that begins with the party's name. `settle` is a sentence in the imperative.
 */
export type Doubt = Pick<FactOf<'unproven'>, 'because' | 'settle'>;

export const NEW_DATA = 'Use a new key and bucket for new data, because what was read stays read.';
export const ASK_OPERATOR = 'Ask the operator, whose report covers all accounts.';

/**
 * Returns the first doubt about a coalition, with the party that it concerns, which may be `anybody`. There
 * is one whenever a verdict of that coalition is `not known`.
 */
export function doubtOf(
  { world, materials }: Judged,
  parties: readonly string[],
): (Doubt & { readonly party: string }) | undefined {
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
  const pastExposures = exposuresToFormerParties((name) => world.each(name)).filter(({ party }) =>
    parties.includes(party),
  );
  const worst = pastExposures.find(({ material }) => material !== OBJECT_KEY) ?? pastExposures[0];
  return worst && { party: worst.party, ...(keptDoubts[worst.material] ?? KEPT_KEYS) };
}

const KEPT_KEYS: Doubt = {
  because: 'once had access to the server, and may have kept keys',
  settle: 'Rotate the seal, replace the access keys, and encrypt the data again under a new key.',
};
const keptDoubts: Readonly<Record<string, Doubt>> = {
  [OBJECT_KEY]: {
    because: 'may have kept the keys of single objects, which a change of KMS key does not replace',
    settle: 'Upload the objects again, so that they get new keys, and erase the earlier copies.',
  },
  [UNENCRYPTED]: {
    because: 'could once read this content, which was stored unencrypted',
    settle: 'Use a new encrypted volume for new data, because what was read stays read.',
  },
};

/** The warning of a server whose data folder has been used without signatures. */
export const DEV_FOLDER =
  'This data folder was created with --dev. In that mode no signature is checked: everybody who could connect to it ' +
  'could read and change everything. No answer can rule out that somebody did.';
