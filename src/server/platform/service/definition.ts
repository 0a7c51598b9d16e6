/**
 * What a service declares about itself. No member is optional, so an omission is a type error. A definition
 * is static, because the generators and the commands read it without a server. See
 * docs/internals/adding-a-service.md.
 */

import type { AtLimit, FaultNames, Service } from '../../../base/aws/call.ts';
import type { Model } from '../../../base/aws/shapes/operation-model.ts';
import type { ServiceError } from '../../../base/errors.ts';
import type { MaybePromise } from '../../../base/scheduling/maybe-promise.ts';
import type { QueryService } from '../api/aws-query/protocol.ts';
import type { Protocol } from '../api/protocol.ts';
import type { Authenticator, FormAuthenticator } from '../auth/authenticator.ts';
import type { SigV4Policy } from '../auth/sigv4/verifier.ts';
import type { Stored } from '../database/rows-contract.ts';
import type { FileRef, Table } from '../database/table.ts';
import type { Effect, Effects } from './effects.ts';
import type { InitSection } from './init/section.ts';
import type { OperationRow } from './operation.ts';
import type { Platform } from './platform.ts';
import type { ResourceType } from './resource.ts';
import type { Subsystem } from './subsystem.ts';

/** Operations receive `Deps`. `start` may return more, for the other members. */
export interface ServiceDefinition<Deps = unknown, Started extends Deps = Deps> extends Subsystem<Started> {
  /** As in the credential scope: `kms`. The event source and service principal is `<name>.amazonaws.com`. */
  readonly name: string;
  /** As in policies: `kms`. An operation needs the action `<prefix>:<operation>`. */
  readonly actionPrefix: string;
  readonly model: Model;
  /** Creates what the service needs at run time. It is called once, before clients can connect. */
  start(platform: Platform): MaybePromise<Started>;
  readonly protocols: readonly ProtocolChoice<Started>[];
  /** `standard` is a signature in the header, over the normalised path. */
  readonly signatures: SigV4Policy | 'standard';
  /** `what` is the name of an operation, or "The parameter X". */
  readonly errors: FaultNames & { unsupported(what: string): ServiceError };
  readonly resources: readonly ResourceType<object>[];
  /** The other operations of the model fail as unsupported. */
  readonly operations: readonly OperationRow<Deps>[];
  /**
   * What each action gives its caller. The custody report counts an omitted action as control of the account.
   */
  readonly effects: Effects;
  /**
   * The operations that may add to an account at its limit, because it needs them to use, revoke or delete
   * what it has. Those whose names begin with a verb of removal, such as `Delete`, are `allowed` by default,
   * and all others `refused`. Repeating an `allowed` operation MUST NOT keep adding rows. `internal` allows
   * only the calls of other services.
   */
  readonly atLimit: Readonly<Record<string, AtLimit | 'internal'>>;
  /**
   * The operations that the console's listener serves. Only GetObject may return content:
   * docs/internals/decisions/console.md.
   */
  readonly inConsole: 'all' | readonly string[];
  /** Required if a table has `files`. */
  readonly content: ServiceContent<Started> | 'none';
  /**
   * Loads the service's sections of init files. Import them dynamically, because their schemas are slow to
   * load.
   */
  readonly init: (() => Promise<readonly InitSection[]>) | 'none';
}

export type ProtocolChoice<Started> =
  | 'json'
  | 'cbor'
  | 'query'
  /** The query protocol, with operations that are authenticated by their input. */
  | { unsignedQuery(started: Started): NonNullable<QueryService['unsigned']> }
  /** A protocol of the service's own. It sees the requests that the shared protocols leave. */
  | { own(service: Service, signatures: Authenticator & FormAuthenticator, started: Started): Protocol };

/** The work on files that needs a running service. */
export interface ServiceContent<Started> {
  /** Reads the row's file that `isList`, and returns the files that it names. */
  listedFiles(table: Table<object>, row: Stored<object>, started: Started): Promise<readonly FileRef[]>;
  /** Frees the files of rows that a reset has deleted. */
  free(table: Table<object>, deleted: readonly Stored<object>[], started: Started): void;
}

/**
 * Defines a service, and infers its types from `operations` and `start`. An operation without an effect is a
 * type error.
 */
export const defineService = <Deps, Started extends Deps, Name extends string>(
  definition: ServiceDefinition<Deps, Started> & {
    readonly operations: readonly { readonly name: Name }[];
    readonly effects: NoInfer<Record<Name, Effect>>;
  },
): ServiceDefinition<Deps, Started> => definition;

export const principalOf = ({ name }: Pick<ServiceDefinition, 'name'>): string => `${name}.amazonaws.com`;
