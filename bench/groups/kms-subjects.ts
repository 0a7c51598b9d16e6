/** Measurements of servers that implement the KMS API. */
import { measureTurn, spanOf } from '../harness/measure.ts';
import type { Input, Target } from '../harness/requests.ts';
import type { Workbench } from '../harness/workbench.ts';
import { kmsOperations, signedRequests, type Workload } from '../harness/workload.ts';
import type { Subject, Trial } from './group.ts';

export interface KmsSubject {
  readonly name: string;
  /** The processes whose CPU time counts, with their descendants. */
  readonly pid: number | readonly number[];
  readonly target: Target;
  readonly workload: Workload;
}

/** Returns a subject that sends the inputs round-robin over `connections` connections. */
export const kmsSubject = (
  { name, pid, target }: Omit<KmsSubject, 'workload'>,
  operation: string,
  inputs: readonly Input[],
  connections: number,
): Subject => ({
  name,
  async turn(seconds) {
    const requests = await signedRequests(target, operation, inputs);
    const plan = {
      ...spanOf(seconds),
      host: '127.0.0.1',
      port: target.port,
      connections,
      requests: requests.map((request) => ({ bytes: request.toString('base64') })),
    };
    return measureTurn('load.ts', plan, { server: pid });
  },
});

/** Returns one trial for each selected combination of operation and connection count. */
export const kmsTrials = (subjects: readonly KmsSubject[], { options }: Workbench): readonly Trial[] =>
  kmsOperations
    .filter((operation) => options.operations.includes(operation))
    .flatMap((operation) =>
      options.connections.map((connections) => ({
        operation,
        connections,
        subjects: subjects.map((subject) =>
          kmsSubject(subject, operation, subject.workload[operation], connections),
        ),
      })),
    );
