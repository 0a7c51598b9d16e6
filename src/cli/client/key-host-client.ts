/** Calls the operator socket of a key host, HSM host or volume host. */
import type { KeyHostState, Revocation } from '@lockholm/server/key-host/operator';
import type { UseQuestion, UseReport } from '@lockholm/server/key-host/use-report';
import type { DescribedMachine } from '@lockholm/server/supervisor/machine-socket';
import { callUnchecked } from './operator-client.ts';

/** The result of each operation of a key host. */
interface Answers {
  readonly DescribeKeyHost: KeyHostState;
  readonly RevokeAccess: Revocation;
  readonly DescribeUses: UseReport;
}

/** Calls the key host that runs on the folder `data`. Rejects like `callOperator`. */
export const callKeyHost = <Name extends keyof Answers>(
  data: string,
  name: Name,
  input: UseQuestion = {},
): Promise<Answers[Name]> => callUnchecked(data, name, input);

/** Describes the machine of any kind that runs on the folder `data`. Rejects like `callOperator`. */
export const describeMachine = (data: string): Promise<DescribedMachine> =>
  callUnchecked<DescribedMachine>(data, 'DescribeMachine', {});
