/**
 * An HSM reports tampering by one of these phrases in the `reason` of its status. They are part of the
 * protocol, and MUST NOT change. `test/vectors/hsm-texts.json` pins them.
 */
export const tamperPhrases = {
  altered: 'was altered',
  rolledBack: 'the store is older than the state that the cluster knows',
  replaced: 'these are the files of HSM',
} as const;

export type Tampering = keyof typeof tamperPhrases;

/** Returns the kind of tampering that a status reports, if any. */
export const tamperingIn = (reason: string): Tampering | undefined =>
  (Object.keys(tamperPhrases) as Tampering[]).find((kind) => reason.includes(tamperPhrases[kind]));

/**
 * An HSM that cannot use its files begins its advice with `damaged`. A host reports an HSM without files
 * with `missing`. These phrases are part of the protocol too.
 */
export const lostFilesPhrases = {
  damaged: 'Put back its files',
  missing: 'its files are missing',
} as const;
