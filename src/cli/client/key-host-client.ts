/** Calls the operator socket of a key host, HSM host or volume host. */
import type { KeyHostState, Revocation } from '../../server/processes/key-host/operator.ts';
import type { UseQuestion, UseReport } from '../../server/processes/key-host/use-report.ts';
import type { DescribedMachine } from '../../server/processes/supervisor/machine-socket.ts';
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
