/** A secret of the tenant, which the tour looks for in the provider's files. */

export interface Secret {
  readonly name: string;
  readonly bytes: Buffer;
}
