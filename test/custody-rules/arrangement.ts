/** Facts of the arrangements of the worked cases, as a collector would write them. */
import {
  CLEAR,
  type Fact,
  type Facts,
  type FactWithoutBasis,
  OPERATOR,
  TENANT,
} from '../../src/custody-rules/facts.ts';

export const KEY = 'key';
export const MATERIAL = 'material';
export const OBJECT = 'bucket/object';
export const NOW = '2026-11-24T12:00:00Z';

/** The custodians, two of whom must approve a use. */
export const custodians = ['approver-1', 'approver-2', 'approver-3'] as const;

export interface Arrangement {
  /**
   * The permissions of staff: everything that the server's user can do, since staff can open the operator's
   * socket; only the command, which creates access keys; or only what custodians approve.
   */
  readonly staff: 'user' | 'command' | 'approved';
  readonly seal: 'file' | 'passphrase' | 'quorum' | 'tenant';
  /** Whether the data folder has the file `credentials`. */
  readonly credentialsFile: boolean;
  readonly running: boolean;
  /**
   * The material of KMS itself: made there, imported (with or without knowing its origin), or only in the
   * HSM.
   */
  readonly inKms: 'made' | 'imported' | 'imported with receipt' | 'never';
  readonly deleted: boolean;
  /** Backups of KMS that still hold the material. */
  readonly backups: boolean;
  /** Whether what the backup holds can sign calls in a principal's name. */
  readonly accessKeysInBackup: boolean;
  readonly hsm: Hsm | undefined;
  /** The tenant holds the only copy outside. */
  readonly sole: boolean;
  /** The object's key hangs on the account's S3 root, not on a KMS key. */
  readonly sse: 's3' | 'kms';
}

export interface Hsm {
  readonly host: 'operator' | 'tenant';
  readonly state: 'unlocked' | 'stopped' | 'deleted, backup kept';
  readonly mode: 'manual' | 'automatic';
  readonly connected: boolean;
  readonly extractable: boolean;
  readonly user: 'own' | 'shared';
  /** The operator holds no backup of the cluster. */
  readonly noBackup?: boolean;
}

const plain: Arrangement = {
  staff: 'approved',
  seal: 'file',
  credentialsFile: true,
  running: true,
  inKms: 'made',
  deleted: false,
  backups: true,
  accessKeysInBackup: false,
  hsm: undefined,
  sole: false,
  sse: 'kms',
};

export const cluster: Hsm = {
  host: 'operator',
  state: 'unlocked',
  mode: 'manual',
  connected: true,
  extractable: false,
  user: 'own',
};

/** The facts of an arrangement. `KEY` and `OBJECT` are what to ask about. */
export function arrange(changes: Partial<Arrangement>): Facts {
  const a = { ...plain, ...changes };
  const facts = [
    ...people(a),
    ...machine(a),
    ...sealFacts(a),
    ...kmsMaterial(a),
    ...(a.hsm ? hsmFacts(a, a.hsm) : []),
    ...useFacts(a),
  ];
  return { at: NOW, facts: facts.map((fact) => ({ ...fact, basis: basisOf(fact) }) as Fact) };
}

const outside = ['party', 'root', 'account', 'net', 'holder', 'share', 'reader', 'sole'];
const basisOf = ({ fact }: FactWithoutBasis): Fact['basis'] =>
  outside.includes(fact)
    ? { basis: 'declared', by: 'the operator', at: '2026-11-01' }
    : { basis: 'recorded', in: 'lineage', entry: '1' };

const party = (name: string, kind: string, owner: string): FactWithoutBasis => ({
  fact: 'party',
  party: name,
  kind,
  owner,
});

const people = (a: Arrangement): readonly FactWithoutBasis[] => [
  party('staff', 'staff', OPERATOR),
  party('service-account', 'service-account', OPERATOR),
  party('root', 'root', OPERATOR),
  ...custodians.map((name) => party(name, 'approver', OPERATOR)),
  party('attacker-with-disk', 'attacker-with-disk', 'nobody'),
  party('attacker-with-backup', 'attacker-with-backup', 'nobody'),
  party('tenant', 'tenant', TENANT),
  ...(a.seal === 'tenant' ? [] : sealHolders(a).map((name) => party(name, 'seal-holder', OPERATOR))),
  ...(a.staff === 'approved' ? [] : [holder('staff', 'credential')]),
  ...(a.staff === 'user' ? asServersUser(a) : []),
];

const asServersUser = (a: Arrangement): readonly FactWithoutBasis[] => [
  { fact: 'account', party: 'staff', user: 'lockholm' },
  ...['folder', 'backup', 'cluster-backup', ...(a.hsm?.host === 'operator' ? ['hsm-store'] : [])].map(
    (place): FactWithoutBasis => ({ fact: 'reader', party: 'staff', place }),
  ),
  { fact: 'net', party: 'staff', process: 'hsm' },
];

const sealHolders = (a: Arrangement): readonly string[] =>
  a.seal === 'quorum' ? ['seal-holder-1', 'seal-holder-2', 'seal-holder-3'] : ['seal-holder'];

const machine = (a: Arrangement): readonly FactWithoutBasis[] => {
  const state = a.running ? 'run' : 'stop';
  const proc = (process: string): FactWithoutBasis => ({
    fact: 'proc',
    process,
    role: process,
    host: 'host',
    user: 'lockholm',
    state,
  });
  return [
    { fact: 'root', party: 'root', host: 'host' },
    { fact: 'account', party: 'service-account', user: 'lockholm' },
    ...['api-process', 'engine'].map(proc),
    { fact: 'tls', process: 'api-process' },
    ...['staff', 'service-account', 'tenant', 'attacker-with-disk', 'attacker-with-backup'].map(
      (name): FactWithoutBasis => ({ fact: 'net', party: name, process: 'api-process' }),
    ),
    { fact: 'place', place: 'folder', kind: 'data', host: 'host' },
    { fact: 'place', place: 'backup', kind: 'backup', host: 'host' },
    ...readers('folder', 'attacker-with-disk'),
    ...readers('backup', 'attacker-with-backup'),
    { fact: 'mem', process: 'engine', secret: 'domain-key' },
    { fact: 'passes', process: 'api-process', key: KEY },
  ];
};

const readers = (place: string, ...others: readonly string[]): readonly FactWithoutBasis[] =>
  ['service-account', ...others].map((name) => ({ fact: 'reader', party: name, place }));

const stored = (secret: string, place: string, under: string): FactWithoutBasis => ({
  fact: 'stored',
  secret,
  place,
  under,
});
const holder = (name: string, secret: string): FactWithoutBasis => ({ fact: 'holder', party: name, secret });

const sealFacts = (a: Arrangement): readonly FactWithoutBasis[] => [
  stored('domain-key', 'folder', 'seal'),
  ...(a.backups ? [stored('domain-key', 'backup', 'seal')] : []),
  ...sealOf(a),
];

function sealOf(a: Arrangement): readonly FactWithoutBasis[] {
  switch (a.seal) {
    case 'file':
      return [stored('seal', 'folder', CLEAR), holder('seal-holder', 'seal')];
    case 'passphrase':
      return [
        { fact: 'passphrase', secret: 'seal' },
        { fact: 'strong', secret: 'seal' },
        holder('seal-holder', 'seal'),
      ];
    case 'quorum':
      return [
        { fact: 'quorum', secret: 'seal', k: 2 },
        ...sealHolders(a).map((name): FactWithoutBasis => ({ fact: 'share', party: name, secret: 'seal' })),
      ];
    case 'tenant':
      return [holder('tenant', 'seal')];
  }
}

/**
 * SSE-S3's object keys lie under the account's S3 root, SSE-KMS's under the key's material: one step more.
 */
function kmsMaterial(a: Arrangement): readonly FactWithoutBasis[] {
  const wrapping = a.sse === 's3' ? 's3-root' : 'domain-key';
  const root =
    a.sse === 's3'
      ? [
          stored('s3-root', 'folder', 'domain-key'),
          ...(a.backups ? [stored('s3-root', 'backup', 'domain-key')] : []),
        ]
      : [];
  const held = a.inKms !== 'never' && !a.deleted;
  return [
    { fact: 'material', key: KEY, material: MATERIAL },
    { fact: 'object', object: OBJECT, material: MATERIAL },
    { fact: 'came', material: MATERIAL, from: origins[a.inKms] },
    { fact: 'extractable', process: 'api-process', material: MATERIAL, answer: 'no' },
    ...(a.sole ? [{ fact: 'sole', party: 'tenant', material: MATERIAL } as const] : []),
    ...root,
    ...(a.inKms === 'never' ? [] : [stored(MATERIAL, 'folder', wrapping)]),
    ...(a.inKms !== 'never' && a.backups ? [stored(MATERIAL, 'backup', wrapping)] : []),
    ...(a.deleted
      ? [{ fact: 'destroyed', secret: MATERIAL, place: 'folder', entry: 'deletion' } as const]
      : []),
    ...(held
      ? ([
          { fact: 'mem', process: 'engine', secret: MATERIAL },
          { fact: 'live', process: 'engine', key: KEY },
          { fact: 'passes', process: 'engine', key: KEY },
        ] as const)
      : []),
  ];
}

const origins = {
  made: 'inside',
  imported: 'outside',
  'imported with receipt': 'receipt',
  never: 'inside',
} as const;

/** The credential that a request of staff yields, once two custodians have signed it too. */
const APPROVED = 'credential:approved';
const approvals: readonly FactWithoutBasis[] = [
  { fact: 'quorum', secret: APPROVED, k: 3 },
  ...['staff', ...custodians].map((party) => ({ fact: 'share', party, secret: APPROVED }) as const),
];

/**
 * Facts about uses of the key through the API process: by a credential, or by an operator's act that
 * custodians approve.
 */
function useFacts(a: Arrangement): readonly FactWithoutBasis[] {
  const usable = a.running && !a.deleted && (a.inKms !== 'never' || a.hsm?.connected === true);
  const accepts = (credential: string): FactWithoutBasis => ({
    fact: 'accepts',
    process: 'api-process',
    credential,
    key: KEY,
    for: 'use',
  });
  return [
    holder('tenant', 'tenant-credential'),
    ...(a.credentialsFile ? [stored('credential', 'folder', CLEAR)] : []),
    ...(a.accessKeysInBackup ? [stored('credential', 'backup', 'domain-key')] : []),
    ...(usable ? [accepts('credential'), accepts('tenant-credential')] : []),
    ...(usable && a.staff === 'approved' ? [accepts(APPROVED), ...approvals] : []),
  ];
}

/**
 * A cluster: its store and its backups lie under a storage key, that under the tenant's unlock credential.
 */
function hsmFacts(a: Arrangement, hsm: Hsm): readonly FactWithoutBasis[] {
  const host = hsm.host === 'operator' ? 'host' : 'tenant-host';
  const gone = hsm.state === 'deleted, backup kept';
  return [
    ...(hsm.host === 'tenant' ? [{ fact: 'root', party: 'tenant', host } as const] : []),
    holder('tenant', 'unlock-credential'),
    { fact: 'place', place: 'cluster-backup', kind: 'backup', host: 'host' },
    ...readers('cluster-backup', 'attacker-with-disk', 'attacker-with-backup'),
    ...(hsm.noBackup ? [] : locked('cluster-backup', hsm)),
    ...(gone ? [] : hsmStore(hsm, host)),
    ...(gone ? [] : hsmProcess(a, hsm, host)),
  ];
}

const locked = (place: string, { mode }: Hsm): readonly FactWithoutBasis[] => [
  stored('storage-key', place, 'unlock-credential'),
  ...(mode === 'automatic' ? [stored('storage-key', place, 'seal')] : []),
  stored(MATERIAL, place, 'storage-key'),
];

const hsmStore = (hsm: Hsm, host: string): readonly FactWithoutBasis[] => [
  { fact: 'place', place: 'hsm-store', kind: 'data', host },
  ...(hsm.host === 'operator' ? readers('hsm-store', 'attacker-with-disk') : []),
  ...locked('hsm-store', hsm),
];

/** The administrator sets `kmsuser`'s password, so the tenant can use what KMS can. */
const hsmProcess = (a: Arrangement, hsm: Hsm, host: string): readonly FactWithoutBasis[] => {
  const accepts = (credential: string): FactWithoutBasis => ({
    fact: 'accepts',
    process: 'hsm',
    credential,
    key: KEY,
    for: 'use',
  });
  const proc = { fact: 'proc', process: 'hsm', role: 'hsm', host } as const;
  const user = hsm.user === 'own' ? { user: 'lockholm-hsm' } : {};
  return [
    { ...proc, ...user, state: hsm.state === 'unlocked' ? 'run' : 'stop' },
    { fact: 'mem', process: 'hsm', secret: 'storage-key' },
    { fact: 'mem', process: 'hsm', secret: MATERIAL },
    { fact: 'live', process: 'hsm', key: KEY },
    { fact: 'passes', process: 'hsm', key: KEY },
    { fact: 'net', party: 'service-account', process: 'hsm' },
    { fact: 'net', party: 'tenant', process: 'hsm' },
    holder('tenant', 'hsm-administrator'),
    accepts('hsm-administrator'),
    ...(hsm.extractable
      ? []
      : [{ fact: 'extractable', process: 'hsm', material: MATERIAL, answer: 'no' } as const]),
    ...(hsm.connected
      ? [
          accepts('kmsuser'),
          { fact: 'mem', process: 'api-process', secret: 'kmsuser' } as const,
          stored('kmsuser', 'folder', 'domain-key'),
          ...(a.backups ? [stored('kmsuser', 'backup', 'domain-key')] : []),
        ]
      : []),
  ];
};
