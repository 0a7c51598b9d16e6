/** Thrown for a database row that has a wrong MAC or malformed content. */
export class RowError extends Error {
  override readonly name = 'RowError';
}
