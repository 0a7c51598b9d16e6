/** Typed clients for the services that have a model in src/base/aws/shapes. */
import type {
  InputOf,
  Model,
  NameIn,
  OperationModel,
  OutputOf,
} from '../../../src/base/aws/shapes/operation-model.ts';
import { type Dialect, fromJson, fromXml, toForm, toJson } from './codecs.ts';
import { awsCommand, kebabCase, optionsOf } from './command.ts';
import { type CallOptions, readText, send } from './transport.ts';
import { children, parseXml } from './xml.ts';

export interface Client<M extends Model> {
  /** The service's name in request signatures. */
  readonly name: string;
  /** Calls an operation. Rejects with ApiError if the server returns an error. */
  call<N extends NameIn<M>>(name: N, input: InputOf<M, N>, options?: CallOptions): Promise<OutputOf<M, N>>;
  /** Returns the `aws` command that makes the same call. */
  command<N extends NameIn<M>>(name: N, input: InputOf<M, N>): string;
}

/** The definition of a service, from which `createClient` builds its client. */
interface ClientDefinition<M extends Model> {
  readonly name: string;
  /** The service's name in the `aws` command, if it differs. */
  readonly command?: string;
  readonly protocol: 'json' | Dialect;
  readonly model: M;
}

export function createClient<M extends Model>(facts: ClientDefinition<M>): Client<M> {
  const { name: service, command = service, protocol, model } = facts;
  const operation = (name: string) => model.operations[name] as OperationModel;
  const post = async (headers: Record<string, string>, body: string, options?: CallOptions) =>
    readText(await send({ service, method: 'POST', path: '/', headers, body }, options), options?.signal);

  async function callJson({ name, input, output }: OperationModel, value: unknown, options?: CallOptions) {
    const headers = {
      'content-type': 'application/x-amz-json-1.1',
      'x-amz-target': `${model.metadata.targetPrefix}.${name}`,
    };
    const text = await post(headers, JSON.stringify(toJson(input, value)), options);
    return output === null ? undefined : fromJson(output, JSON.parse(text));
  }

  async function callQuery({ name, input, output }: OperationModel, value: unknown, options?: CallOptions) {
    const dialect = protocol as Dialect;
    const action = [
      ['Action', name],
      ['Version', model.metadata.apiVersion],
    ];
    const form = new URLSearchParams([...action, ...toForm(input, value, dialect)]);
    const root = parseXml(
      await post({ 'content-type': 'application/x-www-form-urlencoded' }, `${form}`, options),
    );
    return output === null ? undefined : fromXml(output, children(root, `${name}Result`)[0] ?? root, dialect);
  }

  return {
    name: service,
    call: (name, input, options) =>
      (protocol === 'json' ? callJson : callQuery)(operation(name), input, options) as Promise<never>,
    command: (name, input) => awsCommand(command, kebabCase(name), optionsOf(operation(name).input, input)),
  };
}
