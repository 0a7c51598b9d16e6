/**
 * The signals that Ctrl-C or a service manager sends to the whole process group. The supervisor receives them
 * too. Its children ignore them, so that it can stop the children in order.
 */
const groupSignals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/** Ignores group signals and exits when the parent disconnects. Throws if the process has no IPC channel. */
export function exitWithParent(): void {
  if (process.channel === undefined) throw new Error('this program is started by `lockholm serve` only');
  for (const signal of groupSignals) process.on(signal, () => undefined);
  process.on('disconnect', () => process.exit(0));
}
