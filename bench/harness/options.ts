/** The benchmark's options. */
import { parseArgs } from 'node:util';

const operationNames = [
  'Encrypt',
  'Decrypt',
  'GenerateDataKey',
  'Sign',
  'Verify',
  'GenerateMac',
  'GenerateDataKeyPair',
  'PutObject',
  'GetObject',
  'UploadPart',
  'CopyObject',
  'ListObjectVersions',
  'RekeyObjects',
  'RandomRead',
  'RandomWrite',
  'SequentialRead',
  'SequentialWrite',
  'Decide',
  'AskCustody',
  'ReportCustody',
  'LookupEvents',
  'HealthCheck',
] as const;
export type OperationName = (typeof operationNames)[number];

/** Names of payload sizes, for groups that have more than one. */
const sizeNames = ['small', 'medium', 'large', 'huge'] as const;
export type SizeName = (typeof sizeNames)[number];

export interface Options {
  readonly seconds: number;
  readonly rounds: number;
  readonly connections: readonly number[];
  readonly operations: readonly OperationName[];
  readonly sizes: readonly SizeName[];
  /** Names of contenders; empty for all. */
  readonly only: readonly string[];
  /** Names of groups; absent for all. Several groups can have the same contender. */
  readonly groups?: readonly string[];
  /** The commit to compare the working tree with, instead of comparing contenders. */
  readonly against: string | undefined;
  readonly json: boolean;
}

/** The contenders of each group that may be left out, by the group's name. */
export type Choices = Readonly<Record<string, readonly string[]>>;

const againstDefaults = [
  '--operations=Encrypt,PutObject,GetObject',
  '--only=lockholm,sse-s3',
  '--sizes=small',
  '--connections=64',
  '--rounds=12',
  '--seconds=2',
];

const listed = (choices: Choices) =>
  Object.entries(choices).map(([group, names]) => `${group}: ${names.join(', ')}`);

/** Returns the text for `--help`. */
export const usage = (choices: Choices): string => `npm run bench -- [options]

Compares Lockholm with its alternatives, which take turns on this machine. The groups are:

  kms        Encrypt, Decrypt, GenerateDataKey beside a bare node:http answer, moto's server and local-kms; Encrypt
             also beside Vault's transit engine, if the program vault or bao is on the PATH (conda-forge: vault)
  key-pairs  Sign, Verify, GenerateMac and GenerateDataKeyPair beside the same, by key spec
  slow-calls Encrypt with and without concurrent RSA key pair generation
  key-host   Encrypt and Sign through a key host on this machine, beside the default; the aim for Encrypt is 0.77 by the
             CPU time of both. One key signs so often that its record has totals; with 1,000, each signature has a line
  key-store  Encrypt, Decrypt, GenerateDataKey through a custom key store of two HSMs, beside the default store
  device     the same through a key store on SoftHSM, beside one on virtual HSMs
  xks        the XKS proxy's Encrypt, without and with an integrity value, beside that of KMS; all with TLS; the aim is 0.7
  hsm        AES-GCM in an HSM over TLS, beside SoftHSM in the caller's process (Debian package softhsm2)
  pkcs11     an application that signs through p11-kit, beside SoftHSM behind the same p11-kit; the aim is 0.8 with RSA
  signing    Encrypt through a key store, with and without such an application on its HSMs; the aim is 0.5
  s3         PutObject and GetObject of 4 KiB, 1 MiB and 256 MiB, 1 GiB in 8 parallel parts, read and copied, and lists of
             100,000 keys with versions, beside plain files through node:http, the floor (the same plus AES-GCM, MD5
             and CRC-64), and SeaweedFS and MinIO (with and without SSE-S3) if the programs weed and minio are on the
             PATH (conda-forge: seaweedfs, minio-server)
  s3-tls     PutObject and GetObject of 4 KiB and 8 MiB with TLS, as clients send them, beside plain files, and MinIO and
             SeaweedFS with SSE-S3, all with TLS too
  rekey      moving 100,000 versions of 4 KiB, or 512 of 1 MiB, to another key, beside CopyObject; the aim is 0.8
  volumes    fio over NBD with TLS and durable writes, beside nbdkit with its LUKS filter (Debian packages fio, nbdkit and
             qemu-utils); the aims are its speed, and 300 MiB of memory with 50 volumes
  policy     decisions by policies of different sizes, in the benchmark's own process
  custody    one question and the whole report, with 10,000 keys and 2,000 roles; the aims are 2 s and 60 s
  log        in the benchmark's own process: a tenant's first page among 1,000,000 entries of others, and indexing one
             event; the aims are 200 ms, and 3 % of the time of an Encrypt
  hostile    how long a health check waits while the server handles a request that was made to be expensive; the aim
             is 100 ms at most for signed requests, and 20 ms for unsigned ones and custody questions
  flood      one account's Encrypt while another sends those requests on 256 connections; the aims are no errors, and a
             p99 of at most 50 ms or 5 times that of the idle server

  --seconds N        measured seconds of each turn, after half a second of warm-up (default 3, at most 60)
  --rounds N         turns of each contender; medians are shown (default 3, at most 20)
  --connections N,N  connections, each with one request in flight (default 1,16,64; at most 512); large objects take one
  --operations A,B   of ${operationNames.join(', ')} (default all)
  --sizes A,B        of ${sizeNames.join(', ')}: 64 B and 16 KiB for hsm, 4 KiB, 1 MiB, 256 MiB and 1 GiB for s3,
                     4 KiB and 8 MiB for s3-tls (default all)
  --only A,B         groups, or contenders of them (default all; what they are compared with is always measured):
                     ${listed(choices).join('\n                     ')}
  --against COMMIT   alternates between the working tree and a commit, and prints the ratio of their requests per
                     CPU-second with its quartiles, for the groups kms, key-pairs, key-host, s3 and s3-tls, and that of the
                     time that a clone takes to start. It changes the defaults to:
                     ${againstDefaults.join(' ')}
  --json             prints the JSON that is written to bench/results/ rather than the table
  --help             prints this`;

/** An invalid command-line option. */
export class UsageError extends Error {}

const list = (text: string): readonly string[] => text.split(',').map((item) => item.trim());

const count = (name: string, text: string, most: number): number => {
  const value = Number(text);
  if (!Number.isInteger(value) || value < 1 || value > most) {
    throw new UsageError(`--${name} takes whole numbers from 1 to ${most}, not '${text}'.`);
  }
  return value;
};

const oneOf = <const Name extends string>(option: string, names: readonly Name[], text: string): Name => {
  const found = names.find((name) => name.toLowerCase() === text.toLowerCase());
  if (found === undefined) throw new UsageError(`--${option} accepts ${names.join(', ')}, not '${text}'.`);
  return found;
};

/** Parses `--only`. A group's name selects all its contenders, and a contender's name all its groups. */
const chosen = (choices: Choices, text: string): Pick<Options, 'only' | 'groups'> => {
  const known = [...new Set([...Object.keys(choices), ...Object.values(choices).flat()])];
  const names = list(text).map((each) => oneOf('only', known, each));
  const groupsOf = (name: string) =>
    name in choices ? [name] : Object.keys(choices).filter((group) => choices[group]?.includes(name));
  return { only: names.flatMap((name) => choices[name] ?? [name]), groups: names.flatMap(groupsOf) };
};

const parse = (args: readonly string[]) => {
  try {
    return parseArgs({
      args: [...args],
      options: {
        seconds: { type: 'string', default: '3' },
        rounds: { type: 'string', default: '3' },
        connections: { type: 'string', default: '1,16,64' },
        operations: { type: 'string', default: operationNames.join(',') },
        sizes: { type: 'string', default: sizeNames.join(',') },
        only: { type: 'string' },
        against: { type: 'string' },
        json: { type: 'boolean', default: false },
        help: { type: 'boolean', default: false },
      },
    }).values;
  } catch (error) {
    throw new UsageError(error instanceof Error ? error.message : String(error));
  }
};

/** Parses the command line. Returns undefined for `--help`, and throws UsageError for an invalid option. */
export const readOptions = (args: readonly string[], choices: Choices): Options | undefined => {
  const values = parse(parse(args).against === undefined ? args : [...againstDefaults, ...args]);
  if (values.help) return undefined;
  return {
    seconds: count('seconds', values.seconds, 60),
    rounds: count('rounds', values.rounds, 20),
    connections: list(values.connections).map((text) => count('connections', text, 512)),
    operations: list(values.operations).map((text) => oneOf('operations', operationNames, text)),
    sizes: list(values.sizes).map((text) => oneOf('sizes', sizeNames, text)),
    ...(values.only === undefined ? { only: [] } : chosen(choices, values.only)),
    against: values.against,
    json: values.json,
  };
};
