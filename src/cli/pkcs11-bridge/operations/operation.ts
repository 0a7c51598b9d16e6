/**
 * A PKCS #11 operation in progress, from its start (such as C_SignInit) to its last call. The bridge keeps
 * this state, because the HSMs do not.
 */
export interface Operation {
  /** The number of bytes that the operation keeps in memory. */
  readonly heldBytes: number;
  /**
   * The size of the output for `length` more bytes. It is exact for `update`, and an upper bound for
   * `finish`.
   */
  outputSize(length: number, isLast: boolean): number;
  update(data: Buffer): Promise<Uint8Array>;
  /**
   * Takes the last data, and for C_Verify the signature. It MUST NOT change the operation, because the
   * application calls again if its buffer was too small.
   */
  finish(data: Buffer, signature?: Buffer): Promise<Uint8Array>;
}
