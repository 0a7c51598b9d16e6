/**
 * The types of an engine's request handlers. Each of the two engines (the fast lane and the slow lane) has a
 * table with one handler for each message that it serves.
 */
import type { MessageName, ReplyOf, RequestOf } from './protocol/messages.ts';

/**
 * Handles one message, and throws EngineError to refuse it. Request bytes are views: copy them if they are
 * needed after the return or the first `await`. Reply bytes pass to the caller, which erases the secret ones.
 */
type Handler<N extends MessageName> = (request: RequestOf<N>) => ReplyOf<N> | Promise<ReplyOf<N>>;

export type Handlers<Names extends MessageName = MessageName> = { readonly [N in Names]: Handler<N> };
