/**
 * Computes the CRC of a concatenation without reading the data: crc(AB) = crc(A) * x^(8 |B|) + crc(B) modulo
 * the polynomial. This holds for CRCs whose initial value and final XOR are all ones.
 */
import { type Algorithm, type CrcParameters, crcs } from '../../content/digests.ts';

/** The width and polynomial of each CRC algorithm. */
const fields: Readonly<Partial<Record<Algorithm, CrcParameters>>> = crcs;
/** Whether the algorithm is a CRC, which `combineCrcs` requires. */
export const canCombine = (algorithm: Algorithm): boolean => fields[algorithm] !== undefined;

export interface Piece {
  readonly crc: Buffer;
  /** The size of the piece in bytes. */
  readonly size: number;
}

/** Returns the big-endian CRC of the concatenated pieces. Throws TypeError if the algorithm is not a CRC. */
export function combineCrcs(algorithm: Algorithm, pieces: readonly Piece[]): Buffer {
  const field = fields[algorithm];
  if (field === undefined) throw new TypeError(`${algorithm} cannot be combined`);
  // Cache the shift by size, since all parts but the last usually have the same size.
  const shifts = new Map<number, bigint>();
  let sum = 0n;
  for (const { crc, size } of pieces) {
    let shift = shifts.get(size);
    if (shift === undefined) {
      shift = powerOfX(8n * BigInt(size), field);
      shifts.set(size, shift);
    }
    sum = multiply(sum, shift, field) ^ BigInt(`0x${crc.toString('hex')}`);
  }
  return Buffer.from(sum.toString(16).padStart(field.bits / 4, '0'), 'hex');
}

/** Multiplies two polynomials modulo the CRC's polynomial. Bits are reflected: the highest bit is x^0. */
function multiply(a: bigint, b: bigint, { bits, polynomial }: CrcParameters): bigint {
  let product = 0n;
  let factor = b;
  for (let bit = 1n << BigInt(bits - 1); bit > 0n; bit >>= 1n) {
    if ((a & bit) !== 0n) product ^= factor;
    factor = (factor & 1n) === 1n ? (factor >> 1n) ^ polynomial : factor >> 1n;
  }
  return product;
}

function powerOfX(exponent: bigint, field: CrcParameters): bigint {
  const one = 1n << BigInt(field.bits - 1);
  let result = one;
  let square = one >> 1n;
  for (let left = exponent; left > 0n; left >>= 1n) {
    if ((left & 1n) === 1n) result = multiply(result, square, field);
    square = multiply(square, square, field);
  }
  return result;
}
