import type { Operation } from '../../core/call.ts';
import { abilities } from '../../custody/report/read-access.ts';
import type { Reporter } from '../../custody/report/reporter.ts';
import { operatorOperation } from '../../platform/service/operator/operation.ts';
import {
  flag,
  listOf,
  oneOf,
  structure,
  text,
  type ValueOf,
} from '../../platform/service/operator/shapes.ts';
import { refuseUnknown, subject } from './report-custody.ts';

export type CustodyAnswer = ValueOf<typeof output>;

const output = structure({
  Subject: text,
  Actor: text,
  /** Whether the answer assumes that this machine's server and HSMs are stopped. */
  Stopped: flag,
  Ability: oneOf(...abilities),
  /** This and the next three members are sentences for display. */
  Answer: text,
  Because: text,
  Noticed: text,
  Stops: text,
  /** The assumptions behind the answer. */
  Notes: listOf(text),
});

/** Answers whether one actor can read a subject, why, who would notice, and what would prevent it. */
export const askCustody = (reporter: Reporter): Operation =>
  operatorOperation({
    name: 'AskCustody',
    input: structure({ Who: subject, Subject: subject, Stopped: flag }, ['Stopped']),
    output,
    readOnly: true,
    audit: ['Who', 'Subject', 'Stopped'],
    async run({ Who, Subject, Stopped = false }) {
      const asked = Stopped ? reporter.whenStopped() : reporter;
      const found = await asked.ask(Who, Subject).catch(refuseUnknown);
      return {
        Subject: found.subject,
        Actor: found.actor,
        Stopped,
        Ability: found.ability,
        Answer: found.answer,
        Because: found.because,
        Noticed: found.noticed,
        Stops: found.stops,
        Notes: found.notes,
      };
    },
  });
