/**
 * Determines whether AWS can read data under each kind of protection (an "arrangement"), such as an AWS
 * managed key or an external key store. Each arrangement is described as custody facts (statements such as
 * "this process has that secret in memory", defined in custody-rules/facts.ts), and evaluated with the same
 * rules as a Lockholm server.
 *
 * Each arrangement gets two answer levels. The first assumes that AWS can read the memory of its machines.
 * The second excludes the services for which AWS states that its operators have no access. A government that
 * can compel AWS gets the same answers as AWS.
 *
 * In the first answer, AWS counts as having a key that is in a CloudHSM key store, although AWS cannot
 * extract the material. AWS stores backups of the cluster with its users and keys, owns the HSMs that restore
 * them, and has the `kmsuser` password for them. A new password or a deleted key changes only the running
 * cluster, so AWS can keep a working copy permanently. Source: CloudHSM user guide, "AWS CloudHSM cluster
 * backups".
 */

import type { Actor } from '@lockholm/custody-rules/actors';
import { assumed, withBasis } from '@lockholm/custody-rules/basis';
import { cell } from '@lockholm/custody-rules/cell';
import { heldKeyFact } from '@lockholm/custody-rules/data-keys';
import { evaluateFacts } from '@lockholm/custody-rules/evaluate-facts';
import { CLEAR, type FactWithoutBasis, TENANT } from '@lockholm/custody-rules/facts';
import { type Level, levelOf, worstLevel } from '@lockholm/custody-rules/levels';
import type { Question } from '@lockholm/custody-rules/questions';
import { verdictsOf } from '@lockholm/custody-rules/table';
import type { Protection } from '../collect/keys.ts';
import type { KindFacts } from '../collect/kind.ts';
import type { DataKeyState } from './held-keys.ts';

/**
 * A kind of protection. `in-front` is client-side encryption on your own machine. AWS's API cannot show it,
 * so it appears only in recommendations.
 */
export type EncryptionSetup = Protection | 'in-front';

export interface TwoLevels {
  /** The level of what is technically possible. It decides the exit code. */
  readonly possible: Level;
  /** The level if AWS's statements hold, and AWS leaves its software unchanged. */
  readonly ifStatementsHold: Level;
}

const AWS = 'AWS';
const YOU = 'you';
const MAKER = 'the maker of the hardware';
const KMS = 'KMS';
const SERVICE = 'the service';
const HSM = 'CloudHSM';
const YOURS = 'your machine';
const key = 'key';
const material = 'material';

const holds = (process: string): FactWithoutBasis => ({ fact: 'mem', process, secret: material });
const uses = (process: string): FactWithoutBasis => ({ fact: 'live', process, key });

/**
 * The name of a resource's data key. If the service holds it, it counts as key material, because it decrypts
 * the data without the KMS key.
 */
const DATA_KEY = 'data key';
const heldDataKey: readonly FactWithoutBasis[] = [
  heldKeyFact(SERVICE, DATA_KEY),
  { fact: 'material', key, material: DATA_KEY },
  { fact: 'came', material: DATA_KEY, from: 'inside' },
  { fact: 'extractable', process: KMS, material: DATA_KEY, answer: 'no' },
];

/** Server-side encryption: KMS can use the key, and the plaintext passes through the AWS service. */
const serverSide: readonly FactWithoutBasis[] = [uses(KMS), { fact: 'passes', process: SERVICE, key }];

const arrangements: Readonly<Record<Exclude<EncryptionSetup, 'unknown'>, readonly FactWithoutBasis[]>> = {
  // Unencrypted data is modelled as data whose key is stored in plaintext on the same disk.
  none: [
    { fact: 'place', place: 'disk', kind: 'disk', host: SERVICE },
    { fact: 'stored', secret: material, place: 'disk', under: CLEAR },
  ],
  // The key is in an account that AWS owns, so AWS's administrators can use it through the API.
  'aws-owned': [
    holds(KMS),
    ...serverSide,
    { fact: 'holder', party: AWS, secret: 'credential' },
    { fact: 'accepts', process: KMS, credential: 'credential', key, for: 'use' },
    { fact: 'extractable', process: KMS, material, answer: 'no' },
    { fact: 'reachable', process: KMS },
  ],
  'aws-managed': [holds(KMS), ...serverSide],
  imported: [holds(KMS), ...serverSide],
  kms: [holds(KMS), ...serverSide],
  // KMS keeps the credentials of a store, so the facts are the same while the store is disconnected.
  cloudhsm: [holds(HSM), ...serverSide],
  external: [holds(YOURS), ...serverSide],
  'in-front': [holds(YOURS), uses(YOURS), { fact: 'passes', process: YOURS, key }],
};

/**
 * The facts that all arrangements share. Each machine runs one process of the same name. The rules need a
 * root user on each. On AWS's machines that is the maker of the hardware, so that AWS has no access if a
 * machine's memory is protected from it (`sealedmem`).
 */
const machines: readonly FactWithoutBasis[] = [
  { fact: 'party', party: AWS, kind: 'host-provider', owner: AWS },
  { fact: 'party', party: MAKER, kind: 'root', owner: MAKER },
  { fact: 'party', party: YOU, kind: 'tenant', owner: TENANT },
  { fact: 'root', party: YOU, host: YOURS },
  ...[KMS, SERVICE, HSM].flatMap((host): FactWithoutBasis[] => [
    { fact: 'provider', party: AWS, host },
    { fact: 'root', party: MAKER, host },
  ]),
  ...[KMS, SERVICE, HSM, YOURS].map(
    (host): FactWithoutBasis => ({
      fact: 'proc',
      process: host,
      role: 'engine',
      host,
      user: host,
      state: 'run',
    }),
  ),
];

const actor: Actor = { id: AWS, kind: 'host-provider', parties: [AWS], isOperators: false };
const evaluation = new Map<string, Level>();

/**
 * Returns the answer, such as `permanently` ("Yes, permanently"), if AWS cannot read the memory of the
 * machines in `sealed`.
 */
function levelWith(arrangement: EncryptionSetup, dataKey: DataKeyState, sealed: readonly string[]): Level {
  // An external key is the best case in KMS. If AWS has permanent access even then, the actual key does not
  // matter.
  if (arrangement === 'unknown')
    return levelWith('external', dataKey, sealed) === 'permanently' ? 'permanently' : 'not-known';
  if (dataKey === 'not known') {
    const level = levelWith(arrangement, 'held', sealed);
    return level === levelWith(arrangement, 'not held', sealed) ? level : 'not-known';
  }
  return evaluation.getOrInsertComputed([arrangement, dataKey, ...sealed].join(), () => {
    const facts = withBasis(
      assumed('AWS documents its services so'),
      ...machines,
      ...arrangements[arrangement],
      ...(dataKey === 'held' ? heldDataKey : []),
      ...sealed.map((host): FactWithoutBasis => ({ fact: 'sealedmem', host })),
      { fact: 'material', key, material },
      { fact: 'came', material, from: arrangement === 'imported' ? 'outside' : 'inside' },
    );
    const verdicts = verdictsOf(evaluateFacts({ at: new Date(0).toISOString(), facts }, { key }));
    const ask = (question: Question) => cell(verdicts(actor, question), actor);
    return levelOf({ M: ask('M'), U: ask('U'), P: ask('P') });
  });
}

/**
 * Returns the two levels for data that a service stores under this arrangement. `noOperators` is set if AWS
 * states that the service's operators have no access. Pass `stated` to evaluate a key by itself.
 */
export function evaluateEncryptionSetup(
  arrangement: EncryptionSetup,
  noOperators?: KindFacts['noOperators'],
  dataKey: DataKeyState = 'not held',
): TwoLevels {
  const open = levelWith(arrangement, dataKey, [HSM, KMS]);
  const sealed = levelWith(arrangement, dataKey, [HSM, KMS, SERVICE]);
  // The instances that use a volume are not examined, so it is not known whether the statement covers them.
  const stated = noOperators === 'stated' ? sealed : worstLevel([sealed, 'not-known']);
  return { possible: levelWith(arrangement, dataKey, []), ifStatementsHold: noOperators ? stated : open };
}

export interface ProtectionText {
  readonly name: string;
  /** Who has the key material? */
  readonly material: string;
  /** Can AWS technically obtain the key material? */
  readonly obtain: 'Yes' | 'No' | 'Not known' | 'There is no key';
  /** Can AWS use the key? */
  readonly use: string;
  /** Would you see that? */
  readonly seen: string;
  /** Can you revoke AWS's access? */
  readonly revocation: string;
}

const inKms = {
  obtain: 'Yes',
  use: 'Yes',
  seen: 'Only if AWS records the use in CloudTrail',
  revocation: 'Only by asking AWS to disable or delete the key',
} as const;

/**
 * How to end AWS's access under its own keys, which customers cannot control. It works only if AWS's
 * statements hold.
 */
const BY_DELETING = 'Only by asking AWS to delete the data';

export const protectionText: Readonly<Record<Protection, ProtectionText>> = {
  none: {
    name: 'Not encrypted',
    material: 'There is no key',
    obtain: 'There is no key',
    use: 'No key is needed',
    seen: 'No',
    revocation: 'No',
  },
  'aws-owned': {
    name: 'AWS owned key',
    material: 'AWS, in its own account',
    obtain: 'Yes',
    use: 'Yes',
    seen: 'No',
    revocation: BY_DELETING,
  },
  'aws-managed': { ...inKms, name: 'AWS managed key', material: 'AWS, in KMS', revocation: BY_DELETING },
  imported: {
    ...inKms,
    name: 'Imported key material (BYOK)',
    material: 'AWS, in KMS, and anyone who has a copy',
  },
  kms: { ...inKms, name: 'Customer managed key', material: 'AWS, in KMS' },
  unknown: {
    name: 'Not known',
    material: 'Not known',
    obtain: 'Not known',
    use: 'Not known',
    seen: 'Not known',
    revocation: 'Not known',
  },
  cloudhsm: {
    name: 'CloudHSM key store',
    material: 'Your HSMs, which AWS hosts, and their encrypted backups, which AWS stores',
    obtain: 'No',
    use: 'Yes',
    seen: 'Only in logs that pass through AWS',
    revocation:
      'Only if AWS cooperates. KMS keeps the password of a disconnected store. A new password locks KMS out, but AWS can restore a backup that has the old password',
  },
  external: {
    name: 'External key store (XKS)',
    material: 'Your external key manager. If it runs on AWS, the answer is worse than shown',
    obtain: 'No',
    use: 'Yes',
    seen: "Your XKS proxy sees each call, but cannot distinguish AWS's calls from yours",
    revocation:
      'Yes, at your XKS proxy, except for data keys that AWS already holds. You lose access too. Disconnecting the store is not enough, because KMS keeps the credential',
  },
};
