/** Starts the services of a server, and connects them with each other and with the protocols. */

import type { Caller, Service } from '@lockholm/base/aws/call';
import { assertDefined } from '@lockholm/base/ids';
import { AwsJson } from '../api/aws-json.ts';
import { AwsQuery, type QueryService } from '../api/aws-query/protocol.ts';
import { findResource } from '../api/internal-call.ts';
import { NEWEST_TLS, type Pipeline } from '../api/pipeline.ts';
import type { Protocol } from '../api/protocol.ts';
import { RpcV2Cbor } from '../api/rpc-v2-cbor/protocol.ts';
import { type BoundOperation, bindOperation } from '../api/services.ts';
import type { Authenticator, FormAuthenticator } from '../auth/authenticator.ts';
import { buildService } from './build.ts';
import { DataKeys } from './data-keys.ts';
import { principalOf, type ServiceDefinition } from './definition.ts';
import { type ServiceEventParts, serviceEvents } from './events.ts';
import type { OperationRequest } from './operation.ts';
import type { Platform, SharedPlatform } from './platform.ts';
import type { RunningSubsystem } from './subsystem.ts';

export interface RunningService extends RunningSubsystem<ServiceDefinition> {
  readonly service: Service;
}

export interface ServiceHostParts {
  readonly services: readonly ServiceDefinition[];
  readonly shared: SharedPlatform;
  readonly events: ServiceEventParts;
  readonly pipeline: Pick<Pipeline, 'invoke'>;
  /** The services whose calls are all refused, by name. Each value begins a sentence that says why. */
  readonly refused?: ReadonlyMap<string, string>;
}

/**
 * Starts each service once, gives it its `Platform` (the server's facilities), and routes internal calls
 * between services.
 */
export class ServiceHost {
  readonly #parts: ServiceHostParts;
  readonly #starting = new Map<ServiceDefinition, Promise<unknown>>();
  readonly #running = new Map<
    string,
    RunningService & { readonly bound: Map<OperationRequest[0], BoundOperation> }
  >();

  constructor(parts: ServiceHostParts) {
    this.#parts = parts;
  }

  /** The running services, in the order in which they started. */
  get running(): readonly RunningService[] {
    return [...this.#running.values()];
  }

  /** Starts a service unless it has been started, and returns the result of its `start`. */
  use<Deps, Started extends Deps>(definition: ServiceDefinition<Deps, Started>): Promise<Started> {
    return this.#starting.getOrInsertComputed(definition, async () => {
      const started = await definition.start(this.#platformOf(definition));
      this.#running.set(definition.name, {
        definition,
        started,
        service: buildService(definition, started, this.#parts.refused?.get(definition.name)),
        bound: new Map(),
      });
      return started;
    }) as Promise<Started>;
  }

  /** Returns an operation of a running service, for an internal call. */
  operation(name: string, operation: OperationRequest[0]): BoundOperation {
    const { definition, started, service, bound } = assertDefined(this.#running.get(name), 'service');
    return bound.getOrInsertComputed(operation, () =>
      typeof operation === 'string'
        ? bindOperation(service, operation)
        : bindOperation(buildService({ ...definition, operations: [operation] }, started), operation.name),
    );
  }

  /** Returns the protocols of all running services, in the order in which they see a request. */
  protocols(signatures: Authenticator & FormAuthenticator, jsonValues: number): readonly Protocol[] {
    const byTarget = { json: new Map<string, Service>(), cbor: new Map<string, Service>() };
    const query: QueryService[] = [];
    const own: Protocol[] = [];
    const unsignedJson = new Map<Service, ReadonlyMap<string, Authenticator>>();
    for (const { definition, service, started } of this.running) {
      const { targetPrefix, xmlNamespace = '', apiVersion } = definition.model.metadata;
      for (const choice of definition.protocols) {
        if (choice === 'query') query.push({ service, xmlNamespace, apiVersion });
        else if (typeof choice === 'string')
          byTarget[choice].set(assertDefined(targetPrefix, 'target prefix'), service);
        else if ('own' in choice) own.push(choice.own(service, signatures, started));
        else if ('unsignedJson' in choice) {
          byTarget.json.set(assertDefined(targetPrefix, 'target prefix'), service);
          unsignedJson.set(service, choice.unsignedJson(started));
        } else query.push({ service, xmlNamespace, apiVersion, unsigned: choice.unsignedQuery(started) });
      }
    }
    return [
      new AwsJson(signatures, byTarget.json, jsonValues, unsignedJson),
      new RpcV2Cbor(signatures, byTarget.cbor),
      new AwsQuery(signatures, query),
      ...own,
    ];
  }

  #platformOf(definition: ServiceDefinition): Platform {
    const { services, shared, events, pipeline } = this.#parts;
    const invokedBy = principalOf(definition);
    // Audit events cache callers by object identity, so reuse one marked copy of each caller. The copy's
    // `invokedBy` names this service.
    const callers = new WeakMap<Caller, Caller>();
    const mark = (caller: Caller): Caller => Object.freeze({ ...caller, invokedBy });
    const requestOf = (
      ...[service, [operation, input], { caller, region, tlsVersion }]: Parameters<Platform['invoke']>
    ) => ({
      bound: this.operation(service, operation),
      caller: callers.getOrInsertComputed(caller, mark),
      region,
      tlsVersion,
      input,
    });
    const invoke: Platform['invoke'] = (...request) => pipeline.invoke(requestOf(...request));
    return {
      ...shared,
      services,
      invoke,
      findResource: (...request) =>
        findResource(requestOf(...request), shared.clock.now(), shared.authorizer),
      events: serviceEvents(invokedBy, events),
      // Data keys never cross the client's connection, so policies that require TLS must not refuse them.
      dataKeys: new DataKeys((operation, { caller, region }, input) =>
        invoke('kms', [operation, input], { caller, region, tlsVersion: NEWEST_TLS }),
      ),
      use: <Started>(other: { readonly name: string }) => {
        const listed = services.find((each) => each === other);
        return this.use(assertDefined(listed, `service ${other.name}`)) as Promise<Started>;
      },
    };
  }
}
