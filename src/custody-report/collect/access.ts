/** Answers questions about IAM permissions alone, without the custody rules. */

// These find the principals that can perform an action, and the caller that a name refers to.

export { principalLookups } from '../sources/index.ts';
export { type Attachment, listAttachments } from './callers/attachments.ts';
export { findNamedCaller } from './callers/named-caller.ts';
export type { NamedCaller } from './shared/question.ts';
export { whoCan } from './who-can.ts';

// The graph of principals, and the paths through it.

export {
  type AccessPath,
  type AccessStep,
  isRemoved,
  type Permit,
  type RemovedPermits,
  UNKNOWN_ACCESS_KEY,
} from './callers/access-path.ts';
export { Reach } from './callers/reach.ts';

// Evaluation of one principal against one resource (a "gate"), to preview a change of key.

export { bucketGate, type Gate, keyGate } from './callers/gates.ts';
export { type PrincipalNode, Steps } from './callers/steps.ts';
