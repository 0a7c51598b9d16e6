/**
 * Prepares a service's operations for the request pipeline, by compiling the validator of each operation's
 * input.
 */

import type { FaultNames, Operation, Service } from '@lockholm/base/aws/call';
import { assertDefined } from '@lockholm/base/ids';
import type { RowsChange } from '../database/rows-contract.ts';
import { commonFaults } from './errors.ts';
import { compileValidator } from './json/validate.ts';

/** The members of an input or output. */
export type Fields = Readonly<Record<string, unknown>>;

/** An operation with its service, fault codes and input validator, independent of protocol. */
export interface BoundOperation {
  readonly service: Service;
  readonly operation: Operation<unknown, unknown, unknown, RowsChange>;
  readonly faults: FaultNames;
  /** Throws ValidationException. */
  validate(input: Fields): void;
}

/** Compiles the validator of an operation. Throws TypeError if it is listed under a wrong name. */
export function bindOperation(service: Service, name: string): BoundOperation {
  const operation = assertDefined(service.operations.get(name), 'operation');
  if (name !== operation.name) throw new TypeError(`operation ${operation.name} is listed as ${name}`);
  const validate = compileValidator(operation.input);
  const { modelled } = operation;
  return {
    service,
    operation,
    faults: service.faults ?? commonFaults,
    validate: modelled === undefined ? validate : (input) => validate(modelled(input) as Fields),
  };
}

export const bindOperations = (service: Service): readonly BoundOperation[] =>
  [...service.operations.keys()].map((name) => bindOperation(service, name));
