import type { SupportedKeySpec } from '../key-material.ts';

/** Returns the material unchanged if it has the spec's size, and otherwise undefined. */
export const importSymmetricKey = (material: Buffer, { size }: SupportedKeySpec): Buffer | undefined =>
  material.length === size / 8 ? material : undefined;
