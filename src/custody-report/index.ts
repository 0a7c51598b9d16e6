/** The custody report's interface for the API process, which runs it on a worker thread. See README.md. */

// The thread, and the server state that it reads.

export { CustodyThread } from './thread/client.ts';
export type { ApiProcessSources } from './thread/messages.ts';

// The operations that it answers.

export type { SharedApi } from './api.ts';
