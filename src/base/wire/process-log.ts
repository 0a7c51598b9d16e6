/**
 * The log of the supervisor and of the processes that handle keys: one JSON line for each event, on standard
 * error. Never log secrets, or the message of an error from code that handles secrets. Use `errorOrigin`
 * instead.
 */
export type ProcessLogFields = Readonly<Record<string, string | number>>;
export type Log = (event: string, facts: ProcessLogFields) => void;

export const createLog =
  (part: string): Log =>
  (event, facts) => {
    const line = { time: new Date().toISOString(), level: 'warn', part, event, ...facts };
    process.stderr.write(`${JSON.stringify(line)}\n`);
  };

/**
 * Describes an error by its code or name and its stack frames. The message is omitted, as it may quote
 * secrets.
 */
export function errorOrigin(error: unknown): ProcessLogFields {
  if (!(error instanceof Error)) return { error: typeof error };
  const { name, stack = '' } = error;
  const frames = stack.split('\n').filter((line) => /^\s+at /.test(line));
  return {
    error: (error as NodeJS.ErrnoException).code ?? name,
    at: frames.map((line) => line.trim()).join(' < '),
  };
}
