/**
 * Builds the operations that the request pipeline runs from a service's definition (definition.ts), and
 * checks them against the service's AWS model.
 *
 * In this file, a *shape* is a schema in the AWS model.
 */
import type { Operation, Service } from '@lockholm/base/aws/call';
import { requestParameters } from '@lockholm/base/aws/request-parameters';
import { isSensitive, type Shape, type StructureShape } from '@lockholm/base/aws/shape';
import type { Fields } from '../api/services.ts';
import type { ServiceDefinition } from './definition.ts';
import { principalOf } from './definition.ts';
import type { Behaviour, OperationDeclaration } from './operation.ts';
import { TAG_MEMBERS } from './resolvers.ts';

type Buildable<Deps> = Pick<
  ServiceDefinition<Deps>,
  'name' | 'actionPrefix' | 'model' | 'errors' | 'operations'
> &
  Partial<Pick<ServiceDefinition, 'atLimit'>>;

/**
 * Builds every operation of the model. Throws if an operation's declaration contradicts the model, so that
 * the server does not start. If `refusedWhere` is set, such as "Without a bucket", every operation fails as
 * unsupported, with a message that begins with that text.
 */
export function buildService<Deps>(
  definition: Buildable<Deps>,
  deps: NoInfer<Deps>,
  refusedWhere?: string,
): Service {
  const { name, model, errors, atLimit = {} } = definition;
  const operations = new Map<string, Operation>();
  for (const declaration of refusedWhere === undefined ? definition.operations : []) {
    if (operations.has(declaration.name)) throw new Error(`operation ${declaration.name} is defined twice`);
    operations.set(declaration.name, buildOperation(definition, declaration, deps));
  }
  for (const { name, input, output } of Object.values(model.operations)) {
    const refuse = (): never => {
      throw errors.unsupported(refusedWhere === undefined ? name : `${refusedWhere}, ${name}`);
    };
    operations.getOrInsert(name, {
      name,
      input,
      output,
      readOnly: false,
      resolve: refuse,
      run: refuse,
      audit: () => null,
    });
  }
  return { name, eventSource: principalOf(definition), faults: errors, atLimit, operations };
}

function buildOperation<Deps>(
  { model, actionPrefix, errors }: Buildable<Deps>,
  declaration: OperationDeclaration<Deps>,
  deps: Deps,
): Operation {
  const { name, readOnly, accepts } = declaration;
  const shapes = model.operations[name];
  if (shapes === undefined) throw new Error(`operation ${name} is not in the model`);
  const { input, output } = shapes;
  checkMembers(declaration, input);
  const shown = declaration.audit.length === 0 ? () => null : requestParameters(input, declaration.audit);
  const {
    resolve,
    run,
    audit = shown,
    modelled,
    runsOnce,
  } = declaration.bind(deps, `${actionPrefix}:${name}`);
  const refused =
    accepts === 'all' ? [] : Object.keys(input.members).filter((each) => !accepts.includes(each));
  const checked: Behaviour['run'] = (given, call, resolved) => {
    const member = refused.find((each) => (given as Fields)[each] !== undefined);
    if (member !== undefined) throw errors.unsupported(`The parameter ${member}`);
    return run(given, call, resolved);
  };
  return {
    name,
    input,
    output,
    readOnly,
    resolve,
    run: refused.length === 0 ? run : checked,
    audit,
    ...(modelled && { modelled }),
    ...(runsOnce && { runsOnce }),
  };
}

function checkMembers(
  { name, readOnly, accepts, audit }: OperationDeclaration<unknown>,
  { members, sensitive }: StructureShape,
): void {
  const accepted = accepts === 'all' ? Object.keys(members) : accepts;
  for (const member of [...accepted, ...audit]) {
    const shape = members[member];
    if (shape === undefined)
      throw new Error(`operation ${name} names member ${member}, which its input lacks`);
    if (audit.includes(member) && (sensitive || isSensitive(shape)))
      throw new Error(`operation ${name} would write the sensitive member ${member} to the audit log`);
    if (!readOnly && !TAG_MEMBERS.includes(member) && hasTags(member, shape))
      throw new Error(`policies would not see the tags in ${member} of ${name}: add it to resolvers.ts`);
  }
}

/** Whether a member, or a member within it, is named like tags: `tags`, `AddTags`, `TagSpecifications`. */
function hasTags(member: string, shape: Shape): boolean {
  if (/^tag|Tag/.test(member)) return true;
  if (shape.type === 'list') return hasTags(member, shape.member);
  if (shape.type === 'map') return hasTags(member, shape.value);
  return shape.type === 'structure' && Object.entries(shape.members).some((entry) => hasTags(...entry));
}
