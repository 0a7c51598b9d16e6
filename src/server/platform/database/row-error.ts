/** Thrown for a stored row that is not authentic or has malformed content. */
export class RowError extends Error {
  override readonly name = 'RowError';
}
