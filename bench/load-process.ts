/** A load process receives one plan over IPC, runs it, reports the result and exits. */
import type { LoadMessage, LoadResult } from './harness/load-contract.ts';

const sendMessage = (message: LoadMessage) => process.send?.(message);

/** The entry point of a load process. `run` must call `measuring` when its warm-up ends. */
export const runLoad = <Plan>(run: (plan: Plan, measuring: () => void) => Promise<LoadResult>): void => {
  process.once('message', async (plan: Plan) => {
    sendMessage({ type: 'done', result: await run(plan, () => sendMessage({ type: 'measuring' })) });
    process.disconnect?.();
  });
  sendMessage({ type: 'ready' });
};
