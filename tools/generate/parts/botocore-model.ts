/** Converts an API that is declared in TypeScript to a service model for the AWS CLI and boto3. */
import type { Shape } from '../../../src/base/aws/shape.ts';
import type { OperationModel } from '../../../src/base/aws/shapes/operation-model.ts';

interface DeclaredApi {
  readonly metadata: { readonly serviceFullName: string };
  readonly operations: Readonly<Record<string, OperationModel & { readonly documentation: string }>>;
}

/** `doc` adds the text. */
type DocumentedShape = Shape & { readonly documentation?: string };

/**
 * The model's table of shapes. botocore refers to every shape by a name, which the declarations do not have
 * and which is never sent. A shape is therefore named after its first use, such as `AskCustodyRequestWho`,
 * and equal shapes share one entry.
 */
class ShapeTable {
  readonly shapes: Record<string, object> = {};
  /** The name of each entry, by its JSON. */
  readonly #names = new Map<string, string>();

  /** Adds a shape and the shapes in it, and returns the reference to it. */
  add({ documentation, ...shape }: DocumentedShape, place: string) {
    const entry = this.#entryOf(shape, place);
    const name = this.#names.getOrInsertComputed(JSON.stringify(entry), () => {
      const isPlain = Object.keys(entry).length === 1;
      const name = isPlain ? shape.type.replace(/^./, (first) => first.toUpperCase()) : place;
      if (name in this.shapes) throw new Error(`two different shapes would be named ${name}`);
      this.shapes[name] = entry;
      return name;
    });
    return { shape: name, documentation };
  }

  #entryOf(shape: Shape, place: string): object {
    switch (shape.type) {
      case 'structure': {
        const members = Object.entries(shape.members).map(([name, member]) => [
          name,
          this.add(member, place + name),
        ]);
        return { ...shape, members: Object.fromEntries(members) };
      }
      case 'list':
        return { ...shape, member: this.add(shape.member, `${place}Item`) };
      case 'map':
        return {
          ...shape,
          key: this.add(shape.key, `${place}Key`),
          value: this.add(shape.value, `${place}Value`),
        };
      default:
        return shape;
    }
  }
}

/** Returns the contents of botocore's `service-2.json` for an API with the AWS JSON protocol. */
export function botocoreModel({ metadata, operations }: DeclaredApi, documentation: string) {
  const table = new ShapeTable();
  const entries = Object.values(operations).map(({ name, input, output, documentation }) => [
    name,
    {
      name,
      http: { method: 'POST', requestUri: '/' },
      input: table.add(input, `${name}Request`),
      output: output === null ? undefined : table.add(output, `${name}Response`),
      documentation,
    },
  ]);
  return {
    version: '2.0',
    metadata: { ...metadata, protocol: 'json', serviceId: metadata.serviceFullName, signatureVersion: 'v4' },
    documentation,
    operations: Object.fromEntries(entries),
    shapes: table.shapes,
  };
}
