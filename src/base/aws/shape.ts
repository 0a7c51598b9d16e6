/**
 * The types that describe AWS service models as data. The files in `base/aws/shapes/` contain such shapes,
 * and `platform/api/` uses them to decode, validate and encode messages.
 */
export type Shape =
  | StringShape
  | BlobShape
  | NumberShape
  | { readonly type: 'boolean' }
  | { readonly type: 'timestamp' }
  | ListShape
  | MapShape
  | StructureShape;

interface Bounds {
  readonly min?: number;
  readonly max?: number;
}
interface StringShape extends Bounds {
  readonly type: 'string';
  readonly pattern?: string;
  readonly enum?: readonly string[];
  /** The values that a validation error lists, if they differ from the accepted ones. */
  readonly shownEnum?: readonly string[];
  readonly sensitive?: boolean;
}
interface BlobShape extends Bounds {
  readonly type: 'blob';
  readonly sensitive?: boolean;
}
interface NumberShape extends Bounds {
  readonly type: 'integer' | 'long';
}
export interface ListShape extends Bounds {
  readonly type: 'list';
  readonly member: Shape;
  readonly sensitive?: boolean;
}
export interface MapShape extends Bounds {
  readonly type: 'map';
  readonly key: Shape;
  readonly value: Shape;
  readonly sensitive?: boolean;
}
export interface StructureShape {
  readonly type: 'structure';
  /** The fields in the model's order, which is also the order of validation errors. */
  readonly members: Readonly<Record<string, Shape>>;
  readonly required: readonly string[];
  /**
   * The names that members have in EC2's requests, where they differ. In EC2's responses, every name begins
   * in lower case.
   */
  readonly wireNames?: Readonly<Record<string, string>>;
  readonly sensitive?: boolean;
}

/** Whether a value can contain bytes, or text that the model marks as sensitive. */
export function isSensitive(shape: Shape): boolean {
  if (shape.type === 'blob' || ('sensitive' in shape && shape.sensitive)) return true;
  if (shape.type === 'list') return isSensitive(shape.member);
  if (shape.type === 'map') return isSensitive(shape.key) || isSensitive(shape.value);
  return shape.type === 'structure' && Object.values(shape.members).some(isSensitive);
}
