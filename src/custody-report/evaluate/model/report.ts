/**
 * The data model of the custody report (docs/audit/custody-report.md, "Generate a report"). `--json` prints
 * it in the form defined in ../../format/packed.ts.
 *
 * The report has one section for each "subject": a key, bucket, object, volume or HSM cluster. For each
 * subject, it states which "actors" can read it. An actor is a "party" (a person, company or role), or a
 * group of parties such as a government and all that it can compel.
 */

import type { Ability, PartyGroup, TheftItemKind } from '@lockholm/base/aws/shapes/lockholm';
import type { CellReport } from '@lockholm/custody-rules/cell';
import type { Subject } from '@lockholm/custody-rules/evaluate-facts';
import type { Fact } from '@lockholm/custody-rules/facts';
import type { Level } from '@lockholm/custody-rules/levels';
import type { Question } from '@lockholm/custody-rules/questions';
import type { SubjectKind } from '@lockholm/custody-rules/server-vocabulary';
import type { AccessPath } from '../../collect/access.ts';
import type { Assumption } from './assumptions.ts';
import type { Cost, Figure } from './cost.ts';

export const REPORT_FORMAT = 'lockholm-custody-report';
export const REPORT_VERSION = 3;

/** A period in which a party could have copied a key material. */
export interface Exposure {
  readonly material: string;
  readonly party: string;
  readonly from?: string;
  readonly to?: string;
}
/**
 * The detailed verdicts for one actor: whose help it needs to obtain the key (M), use it (U), or see
 * plaintext (P).
 */
export interface RowReport {
  readonly actor: { readonly id: string; readonly kind: string; readonly parties: readonly string[] };
  readonly cells: Readonly<Record<Question, CellReport>>;
  readonly exposed: readonly Exposure[];
  /** Why the actor includes so many parties, and the declaration that would narrow it down. */
  readonly hint?: string;
}

/** An answer, in its short form. */
export interface Rating {
  readonly level: Level;
  /** Such as `Yes, until revoked` or `Only through 2 custodians`. */
  readonly answer: string;
  /** Such as `can use the key`. */
  readonly how: string;
  /** The limits of a "No" or an "Only through". Absent for other answers. */
  readonly limit?: string;
  /**
   * Whether the party can obtain the key, and use it, without the owner. They are set in tables of parties,
   * but a saved report may lack them.
   */
  readonly obtain?: Ability;
  readonly use?: Ability;
  /**
   * In a table, the suppliers that cause a "Yes" for the provider without running a machine of the server.
   */
  readonly by?: string;
}

export interface RatedParty extends Rating {
  /** A name that `custody ask` accepts. */
  readonly actor: string;
  readonly name: string;
  /** Such as `can order the provider`. It is empty unless `isMain` is set. */
  readonly role: string;
  readonly group: PartyGroup;
  /** Whether the report shows this party by default. */
  readonly isMain: boolean;
}

/** The history of one key material. */
export interface LineageReport {
  readonly material: string;
  readonly events: readonly {
    readonly event: string;
    readonly time: string;
    readonly entry: string;
    /** Where the material is after this event, and what it is encrypted under in each place. */
    readonly holders: readonly { readonly place: string; readonly under: string }[];
    /** The HSM whose receipt matches the import. */
    readonly from?: { readonly clusterId: string; readonly hsmId: string; readonly lineage: string };
    readonly wrappedHash?: string;
  }[];
  /** Ids of the existing backups that contain the material. */
  readonly inBackups: readonly string[];
  /** Whether the material was destroyed but is still in a backup. */
  readonly outlivedByBackup: boolean;
  /** Other keys of the account with the same material: `<region>/<key id>/<material id>`. */
  readonly sameAs: readonly string[];
  /** The number of stored objects that the material protects. Absent if they were not counted. */
  readonly objects?: number;
}

/** The encryption options that the report distinguishes. */
export const arrangements = [
  'default key',
  'customer managed key',
  'imported key',
  'custom key store',
  'external key store',
  'HSM key exported to KMS',
  'HSM cluster used directly',
  'key sent by clients',
  'not encrypted',
] as const;
export type ArrangementName = (typeof arrangements)[number];

/** The states of a volume or snapshot that the report lists as findings. */
export const diskStates = { shared: 'shared', outlivesKey: 'attached under an unusable key' } as const;

export interface SubjectReport {
  readonly kind: SubjectKind;
  readonly name: string;
  readonly account: string;
  readonly aliases: readonly string[];
  readonly arrangements: readonly ArrangementName[];
  readonly state?: string;
  /** For a KMS key that cannot be used now, the reason. Its `state` may still be `Enabled`. */
  readonly unusable?: string;
  /** Caveats: why an answer is not known, what it does not cover, and what to do. */
  readonly notes: readonly string[];
  /** The notes that the answers depend on. */
  readonly assumptions: readonly string[];
  /** A hash that equivalent subjects share. They have the same `rows`, except for their exposure periods. */
  readonly group: string;
  /** The answer for each party. The parties that are shown by default come first. */
  readonly answers: readonly RatedParty[];
  /** For each actor, the detailed results from which its answer follows. */
  readonly rows: readonly RowReport[];
  readonly exposed: readonly Exposure[];
  /** How parties outside the account can access the subject through the API. */
  readonly paths: readonly AccessPath[];
  readonly lineage: readonly LineageReport[];
  /** The outputs of the subject's KMS keys, counted from the audit log. Absent if it has no KMS key. */
  readonly handedOut?: {
    readonly ciphertexts: number;
    readonly received: readonly {
      readonly principal: string;
      readonly dataKeys: number;
      readonly plaintexts: number;
    }[];
  };
  readonly cost: readonly Figure[];
  /** AWS's list price for a month of each key and set of HSMs that the subject needs. */
  readonly monthlyUsd: Readonly<Record<string, number>>;
  /**
   * The statements about the system ("facts") from which the answers are derived. They describe `evaluated`,
   * the first subject of the group.
   */
  readonly facts: readonly Fact[];
  /**
   * The facts once the subject's keys are connected, unlocked or imported again. Absent if the keys are in
   * use.
   */
  readonly factsInUse?: readonly Fact[];
  readonly evaluated: Subject;
}

interface BackupReport {
  readonly id: string;
  readonly path: string;
  readonly created: string;
  readonly deleted?: string;
}

export interface Omitted {
  readonly name: string;
  readonly reason: string;
  /** Whether the subject was omitted because it has no key material or data. */
  readonly empty: boolean;
}

/** The newest checkpoint (a signed hash) of the audit log when a report was made. */
export interface ReportCheckpoint {
  /** The signed note, with its cosignatures. */
  readonly note: string;
  /** The log's verifier key. */
  readonly key: string;
  /** When it was signed. */
  readonly time: string;
  /** The names of the witnesses (external servers) that cosigned it. */
  readonly witnesses: readonly string[];
}

/** A theft of seal and data that the operator has reported. */
export interface TheftReport {
  readonly reported: string;
  /** Sentences about what stays exposed permanently. */
  readonly permanently: string;
  /** Everything through which the thief can still read new data, in the order in which to fix it. */
  readonly remaining: readonly {
    /** Empty for the server itself. */
    readonly account: string;
    readonly kind: TheftItemKind;
    readonly name: string;
    readonly why: string;
    /** The steps that fix it. A command starts in lower case, and a manual step is a sentence. */
    readonly steps: readonly string[];
  }[];
}

export interface Report {
  readonly format: typeof REPORT_FORMAT;
  readonly version: typeof REPORT_VERSION;
  readonly validAt: {
    readonly time: string;
    /** The number of entries in the audit log. */
    readonly journalEntries: number;
    /** The hash of the audit log's last entry, in hexadecimal. */
    readonly logHead: string;
    /** Absent if the server cannot sign checkpoints. */
    readonly checkpoint?: ReportCheckpoint;
  };
  readonly host: string;
  readonly endpoint: string;
  /** Whether the report assumes that the host is switched off: ../simulate/stopped-server.ts. */
  readonly stopped: boolean;
  /** Reasons why the answers are less certain than they look. Show them before the answers. */
  readonly warnings: readonly string[];
  /** Present only on the last page of a full report, if a theft was reported. */
  readonly theft?: TheftReport;
  /** Sentences about the custodians' rules, and the ways around them. */
  readonly custodians: readonly string[];
  readonly subjects: readonly SubjectReport[];
  /** Ordered by creation time, with deleted backups last. */
  readonly backups: readonly BackupReport[];
  /** Requested subjects that could not be reported on, with the reason. */
  readonly omitted: readonly Omitted[];
  readonly declared: readonly { readonly fact: string; readonly by: string; readonly at: string }[];
  /**
   * The operator's earlier declarations about people and machines. They still matter, because an exposure
   * cannot be undone.
   */
  readonly declaredBefore: readonly {
    readonly from: string;
    readonly to: string;
    readonly facts: readonly string[];
  }[];
  /** Missing declarations, and what was assumed instead. */
  readonly unknown: readonly Assumption[];
  readonly cost: Cost;
}

/** One page of a report. `next` is the cursor of the following page. */
export interface ReportPage extends Report {
  readonly next?: string;
}
