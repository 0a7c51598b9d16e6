/**
 * Checks decoded values against the constraints of AWS's service model, with checks compiled from each
 * value's shape (its schema in that model). All failures are listed in one ValidationException, in the
 * model's order, as AWS does: "2 validation errors detected: Value null at 'keyId' failed to satisfy
 * constraint: Member must not be null; ...".
 */

import type { ListShape, MapShape, Shape, StructureShape } from '@lockholm/base/aws/shape';
import { type ServiceError, validationError } from '@lockholm/base/errors';
import { type Constraint, constraintsOf } from './constraints.ts';
import { isRedacted, javaText } from './java-text.ts';

/** The most errors that one response lists, as on AWS. */
const MAX_ERRORS = 10;

type Fields = Readonly<Record<string, unknown>>;
type Check = (value: unknown, path: string, errors: string[]) => void;

/** Returns a function that throws ValidationException if a value violates the shape's constraints. */
export function compileValidator(shape: StructureShape): (value: Fields) => void {
  const check = structureCheck(shape);
  return (value) => {
    const errors: string[] = [];
    check(value, '', errors);
    if (errors.length > 0) throw aggregated(errors);
  };
}

function aggregated(errors: readonly string[]): ServiceError {
  const reported = errors.slice(0, MAX_ERRORS);
  const plural = reported.length === 1 ? 'error' : 'errors';
  return validationError(`${reported.length} validation ${plural} detected: ${reported.join('; ')}`);
}

/** Returns undefined for a shape without constraints, so that validation can skip it. */
function compile(shape: Shape): Check | undefined {
  switch (shape.type) {
    case 'structure':
      return structureCheck(shape);
    case 'list':
      return listCheck(shape);
    case 'map':
      return mapCheck(shape);
    default:
      return ownCheck(shape);
  }
}

function ownCheck(shape: Shape): Check | undefined {
  const constraints = constraintsOf(shape);
  if (constraints.length === 0) return undefined;
  return (value, path, errors) => {
    for (const constraint of constraints) {
      if (!constraint.holds(value)) errors.push(failure(shape, value, path, constraint.text));
    }
  };
}

function structureCheck(shape: StructureShape): Check {
  const members = Object.entries(shape.members).map(([name, member]) => ({
    name,
    step: (name[0] ?? '').toLowerCase() + name.slice(1),
    required: shape.required.includes(name),
    secret: 'sensitive' in member && member.sensitive === true,
    check: compile(member),
  }));
  const checked = members.filter((member) => member.required || member.check !== undefined);
  return (value, path, errors) => {
    for (const { name, step, required, secret, check } of checked) {
      const member = (value as Fields)[name];
      if (member === undefined) {
        if (required) errors.push(missing(path === '' ? step : `${path}.${step}`, secret));
      } else check?.(member, path === '' ? step : `${path}.${step}`, errors);
    }
  };
}

function listCheck(shape: ListShape): Check {
  const own = ownCheck(shape);
  const nested = isNested(shape.member) ? compile(shape.member) : undefined;
  const each = isNested(shape.member) ? [] : constraintsOf(shape.member);
  return (value, path, errors) => {
    const items = value as readonly unknown[];
    own?.(items, path, errors);
    const broken = brokenBy(items, each);
    if (broken !== undefined) errors.push(failure(shape, items, path, `Member must satisfy ${broken}`));
    for (let i = 0; i < items.length && errors.length < MAX_ERRORS; i++) {
      if (items[i] !== null) nested?.(items[i], `${path}.${i + 1}.member`, errors);
    }
  };
}

function mapCheck(shape: MapShape): Check {
  const own = ownCheck(shape);
  const keyConstraints = constraintsOf(shape.key);
  const nested = isNested(shape.value) ? compile(shape.value) : undefined;
  const each = isNested(shape.value) ? [] : constraintsOf(shape.value);
  return (value, path, errors) => {
    const map = value as Fields;
    const keys = Object.keys(map);
    own?.(map, path, errors);
    const brokenKeys = keyConstraints.length === 0 ? undefined : brokenBy(keys, keyConstraints);
    if (brokenKeys !== undefined)
      errors.push(failure(shape, map, path, `Map keys must satisfy ${brokenKeys}`));
    const broken = brokenBy(
      keys.map((key) => map[key]),
      each,
    );
    if (broken !== undefined) errors.push(failure(shape, map, path, `Map value must satisfy ${broken}`));
    if (nested === undefined) return;
    for (const key of keys) {
      if (errors.length >= MAX_ERRORS) return;
      if (map[key] !== null) nested(map[key], `${path}.${key}.member`, errors);
    }
  };
}

/**
 * Returns the message for invalid scalar members of a container. AWS lists all constraints if any is
 * violated.
 */
function brokenBy(values: readonly unknown[], constraints: readonly Constraint[]): string | undefined {
  for (const value of values) {
    if (value === null) return 'constraint: [Member must not be null]';
    for (const constraint of constraints) {
      if (!constraint.holds(value)) return `constraint: [${constraints.map(({ text }) => text).join(', ')}]`;
    }
  }
  return undefined;
}

/**
 * Whether errors in a member get their own path. Errors in scalar members are reported on their list or map.
 */
const isNested = (shape: Shape): boolean =>
  shape.type === 'structure' || shape.type === 'list' || shape.type === 'map';

/** AWS omits the value of a sensitive member even when it is null. */
const missing = (path: string, secret: boolean): string =>
  `Value${secret ? '' : ' null'} at '${path}' failed to satisfy constraint: Member must not be null`;

function failure(shape: Shape, value: unknown, path: string, constraint: string): string {
  const shown = isRedacted(shape) ? '' : ` '${javaText(value)}'`;
  return `Value${shown} at '${path}' failed to satisfy constraint: ${constraint}`;
}
