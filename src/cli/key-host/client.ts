/** The calls of the operator's socket that only a key host answers (server/key-host/operator.ts). */
import type { CutOff, KeyHostState } from '../../server/key-host/operator.ts';
import { callUnchecked } from '../operator-client.ts';

interface Answers {
  readonly DescribeKeyHost: KeyHostState;
  readonly CutOff: CutOff;
}

/** Calls the key host that runs on the folder `data`. Rejects like `callOperator`. */
export const callKeyHost = <Name extends keyof Answers>(data: string, name: Name): Promise<Answers[Name]> =>
  callUnchecked(data, name, {});
