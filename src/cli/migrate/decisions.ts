import { digestOf } from './items.ts';

/** A question that only the user may answer. `--yes` does not answer it. */
export interface Decision {
  /** It depends on what the decision is about, so an answer does not hold for another policy. */
  readonly id: string;
  readonly subject: string;
  /** Says what was found, and what happens if the user accepts. */
  readonly text: string;
  /** Whether nothing is copied until it is accepted. Otherwise only its subject stays as it is. */
  readonly isStop: boolean;
}

const ID_LENGTH = 16;

/** The id covers `text`, and the server stores accepted ids. Rewording a text discards the stored answers. */
export const newDecision = (subject: string, text: string, about: unknown, isStop = true): Decision => ({
  id: digestOf({ subject, text, about }).slice(0, ID_LENGTH),
  subject,
  text,
  isStop,
});

/** Returns the name of the record which says that a decision was accepted. */
export const acceptanceOf = ({ id }: Decision): string => `accepted ${id}`;
