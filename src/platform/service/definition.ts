/**
 * Defines what a service, such as KMS or S3, must declare to run on the server. No member is optional, so an
 * omission is a type error. A definition is static, because the documentation generators and CLI commands
 * read it without a running server. See docs/internals/extending.md#adding-a-service.
 */

import type { AtLimit, FaultNames, Service } from '@lockholm/base/aws/call';
import type { Model } from '@lockholm/base/aws/shapes/operation-model';
import type { ServiceError } from '@lockholm/base/errors';
import type { MaybePromise } from '@lockholm/base/scheduling/maybe-promise';
import type { QueryService } from '../api/aws-query/protocol.ts';
import type { Protocol } from '../api/protocol.ts';
import type { Authenticator, FormAuthenticator } from '../auth/authenticator.ts';
import type { SigV4Policy } from '../auth/sigv4/verifier.ts';
import type { Stored } from '../database/rows-contract.ts';
import type { FileRef, Table } from '../database/table.ts';
import type { Effect, Effects } from './effects.ts';
import type { InitSection } from './init/section.ts';
import type { OperationDeclaration } from './operation.ts';
import type { Platform } from './platform.ts';
import type { ResourceType } from './resource.ts';
import type { Subsystem } from './subsystem.ts';

/**
 * The declaration of a service. Its operations receive `Deps`. `start` returns `Started`, which may add
 * members for the service's jobs, alerts and protocols.
 */
export interface ServiceDefinition<Deps = unknown, Started extends Deps = Deps> extends Subsystem<Started> {
  /**
   * The name in a signature's credential scope, such as `kms`. The event source and service principal is
   * `<name>.amazonaws.com`.
   */
  readonly name: string;
  /**
   * The prefix of actions in policies, such as `kms`. An operation needs the action `<prefix>:<operation>`.
   */
  readonly actionPrefix: string;
  /** AWS's machine-readable description of the API. */
  readonly model: Model;
  /** Creates what the service needs at run time. It is called once, before clients can connect. */
  start(platform: Platform): MaybePromise<Started>;
  readonly protocols: readonly ProtocolChoice<Started>[];
  /** The signing rules. `standard` means a signature in the header, over the normalised path. */
  readonly signatures: SigV4Policy | 'standard';
  /**
   * The service's error codes. For `unsupported`, `what` is the name of an operation, or "The parameter X".
   */
  readonly errors: FaultNames & { unsupported(what: string): ServiceError };
  readonly resources: readonly ResourceType<object>[];
  /** The implemented operations. The other operations of the model fail as unsupported. */
  readonly operations: readonly OperationDeclaration<Deps>[];
  /**
   * What each action gives its caller. The custody report counts an omitted action as control of the account.
   */
  readonly effects: Effects;
  /**
   * How each operation is treated if it adds data to an account that is at its storage limit. An account
   * needs some operations to use, revoke or delete what it has.
   *
   * Operations whose names begin with a verb of removal, such as `Delete`, default to `allowed`, and all
   * others to `refused`. Repeating an `allowed` operation MUST NOT keep adding database rows. `internal`
   * allows only calls from other services.
   */
  readonly atLimit: Readonly<Record<string, AtLimit | 'internal'>>;
  /**
   * The operations that the web console's listener serves. Only GetObject may return content:
   * docs/internals/design.md#the-web-console.
   */
  readonly inConsole: 'all' | readonly string[];
  /** Manages the files that the service's database rows refer to. Required if a table has `files`. */
  readonly content: ServiceContent<Started> | 'none';
  /**
   * Loads the service's sections of init files, which declare resources to create at startup. Import them
   * dynamically, because their schemas are slow to load.
   */
  readonly init: (() => Promise<readonly InitSection[]>) | 'none';
}

type ProtocolChoice<Started> =
  | 'json'
  | 'cbor'
  | 'query'
  /** The JSON protocol, with operations that have authenticators of their own, by name. */
  | { unsignedJson(started: Started): ReadonlyMap<string, Authenticator> }
  /** The query protocol, with operations that are authenticated by their input. */
  | { unsignedQuery(started: Started): NonNullable<QueryService['unsigned']> }
  /**
   * A protocol that the service implements itself. It gets the requests that no shared protocol recognises.
   */
  | { own(service: Service, signatures: Authenticator & FormAuthenticator, started: Started): Protocol };

/** The operations on content files that need the running service. */
export interface ServiceContent<Started> {
  /** Reads the row's list file (the one marked `isList`), and returns the files that it names. */
  listedFiles(table: Table<object>, row: Stored<object>, started: Started): Promise<readonly FileRef[]>;
  /** Frees the files of rows that the reset of a `--dev` server has deleted. */
  free(table: Table<object>, deleted: readonly Stored<object>[], started: Started): void;
}

/**
 * Defines a service, and infers its types from `operations` and `start`. An operation without an entry in
 * `effects` is a type error.
 */
export const defineService = <Deps, Started extends Deps, Name extends string>(
  definition: ServiceDefinition<Deps, Started> & {
    readonly operations: readonly { readonly name: Name }[];
    readonly effects: NoInfer<Record<Name, Effect>>;
  },
): ServiceDefinition<Deps, Started> => definition;

export const principalOf = ({ name }: Pick<ServiceDefinition, 'name'>): string => `${name}.amazonaws.com`;
