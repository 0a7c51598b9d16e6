/** Sealed objects of up to this many bytes are stored in packs. That covers most objects of one chunk. */
export const PACKED_MAX = 64 * 1024;

/**
 * The location of a sealed object in a pack, a file shared by many (docs/internals/formats/stored-object.md,
 * "Packs").
 */
export interface PackLocation {
  /** 32 hexadecimal digits. */
  readonly pack: string;
  /** The offset in bytes. */
  readonly at: number;
  readonly size: number;
}
