/**
 * Key derivation: SP 800-108r1, section 4.1, KDF in counter mode with HMAC-SHA-256:
 * block i = HMAC(key, [i]_32 || label || 0x00 || context || [bits]_32).
 */
import { createHmac, type KeyObject } from 'node:crypto';

export const DERIVED_SIZE = 32;
/** The size in bytes of the counter field and of the length field. */
const NUMBER_SIZE = 4;

/**
 * The purposes for which keys are derived. Each needs an entry in
 * custody-report/sources/records/inventory.ts.
 */
export type KdfPurpose =
  | 'admission'
  | 'backup-file'
  | 'backup-key'
  | 'backup-name'
  | 'backup-name-iv'
  | 'domain-state'
  | 'hsm-backup'
  | 'hsm-code-proof'
  | 'hsm-host'
  | 'hsm-host-secret'
  | 'hsm-log'
  | 'hsm-message'
  | 'hsm-peer'
  | 'hsm-superblock'
  | 'hsm-unlock'
  | 'hsm-unlock-code'
  | 'log-key'
  | 'object-head'
  | 'object-key'
  | 'object-manifest'
  | 'object-part'
  | 'object-parts'
  | 'object-stream'
  | 'object-sums'
  | 's3-root'
  | 'seal-content'
  | 'seal-slot'
  | 'snapshot-checksum'
  | 'symmetric-default'
  | 'volume-attachment'
  | 'volume-key-ended';
export type KdfLabel = `lockholm/${KdfPurpose}/1`;

/** A KDF label with its precomputed HMAC input. */
export interface Label {
  /** The length of the context that `derive` requires. */
  readonly contextSize: number;
  /** The offset of the context in `input`. */
  readonly contextAt: number;
  /** The whole input of the HMAC. Only the context changes from call to call. */
  readonly input: Buffer;
}

/**
 * Precomputes the HMAC input for a label, so that a derivation only fills in the context. `blocks` is the
 * number of 32-byte blocks to derive.
 */
export function kdfLabel(label: KdfLabel, contextSize: number, blocks = 1): Label {
  const contextAt = NUMBER_SIZE + label.length + 1;
  const input = Buffer.alloc(contextAt + contextSize + NUMBER_SIZE);
  input.writeUInt32BE(1, 0);
  input.write(label, NUMBER_SIZE, 'ascii');
  input.writeUInt32BE(blocks * DERIVED_SIZE * 8, contextAt + contextSize);
  return { contextSize, contextAt, input };
}

/**
 * Derives 32 bytes, which the caller erases. Throws RangeError if the context size does not match the label.
 */
export function derive(key: KeyObject, label: Label, context: Uint8Array): Buffer {
  if (context.length !== label.contextSize) throw new RangeError('the KDF context has the wrong size');
  label.input.set(context, label.contextAt);
  return createHmac('sha256', key).update(label.input).digest();
}

/** The last precomputed input of each label, which is nearly always used with the same sizes again. */
const lastLabels = new Map<KdfLabel, Label & { readonly blocks: number }>();

/** Derives `blocks` times 32 bytes, which the caller erases. */
export function deriveBlocks(key: Uint8Array, label: KdfLabel, context: Uint8Array, blocks: number): Buffer {
  let known = lastLabels.get(label);
  if (known?.contextSize !== context.length || known.blocks !== blocks) {
    known = { ...kdfLabel(label, context.length, blocks), blocks };
    lastLabels.set(label, known);
  }
  const { input, contextAt } = known;
  input.set(context, contextAt);
  const out = Buffer.allocUnsafe(blocks * DERIVED_SIZE);
  for (let i = 0; i < blocks; i++) {
    input.writeUInt32BE(i + 1);
    const block = createHmac('sha256', key).update(input).digest();
    out.set(block, i * DERIVED_SIZE);
    block.fill(0);
  }
  return out;
}
