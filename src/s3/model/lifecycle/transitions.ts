/**
 * Transitions between storage classes (S3 user guide, "Transitioning objects using Amazon S3 Lifecycle").
 * They affect only the cost on AWS, so here they are validated, stored and returned, and no object is ever
 * moved.
 */
import { malformedXml } from '@lockholm/platform/api/rest-xml/xml';
import { invalidArgument, invalidRequest } from '../../errors.ts';

/** An age in days, or a date in milliseconds since the epoch. */
export type Due = { readonly days: number } | { readonly date: number };

export type Transition = Due & {
  readonly storageClass: string;
  /** The number of most recent noncurrent versions to which the transition does not apply. */
  readonly newer?: number;
};

/** The storage classes in the order in which an object can pass through them. */
const classes = ['STANDARD_IA', 'INTELLIGENT_TIERING', 'ONEZONE_IA', 'GLACIER_IR', 'GLACIER', 'DEEP_ARCHIVE'];
/** The minimum age for a transition to an infrequent-access class. */
const INFREQUENT_ACCESS_DAYS = 30;

/** The names of a rule's XML elements, for error messages. */
interface ElementNames {
  readonly action: string;
  readonly expiration: string;
  readonly days: string;
}

type VersionKind = 'current' | 'noncurrent';

const elementNames: Readonly<Record<VersionKind, ElementNames>> = {
  current: { action: 'Transition', expiration: 'Expiration', days: 'Days' },
  noncurrent: {
    action: 'NoncurrentVersionTransition',
    expiration: 'NoncurrentVersionExpiration',
    days: 'NoncurrentDays',
  },
};

const timeOf = (due: Due): number => ('days' in due ? due.days : due.date);

/**
 * Checks a rule's transitions of current or of noncurrent versions against each other, and against the expiry
 * of those versions. Throws MalformedXML, InvalidArgument or InvalidRequest.
 */
export function checkTransitions(
  kind: VersionKind,
  transitions: readonly Transition[],
  expiry: Due | undefined,
): void {
  const names = elementNames[kind];
  if (transitions.some(({ storageClass }) => !classes.includes(storageClass))) throw malformedXml();
  if (new Set(transitions.map(({ storageClass }) => storageClass)).size < transitions.length)
    throw invalidRequest(`'StorageClass' must be different for '${names.action}' actions in same 'Rule'`);
  const dueTimes = expiry ? [...transitions, expiry] : transitions;
  if (new Set(dueTimes.map((due) => 'days' in due)).size > 1)
    throw invalidRequest(
      "Found mixed 'Date' and 'Days' based Expiration and Transition actions in lifecycle rule",
    );
  const ordered = classes.flatMap((name) => transitions.filter(({ storageClass }) => storageClass === name));
  for (const [i, transition] of ordered.entries()) checkDueTime(transition, ordered[i - 1], expiry, names);
}

/**
 * Throws InvalidArgument unless a transition respects the minimum age of its storage class, and is due after
 * the previous transition and before the expiry.
 */
function checkDueTime(
  transition: Transition,
  previous: Transition | undefined,
  expiry: Due | undefined,
  { action, expiration, days }: ElementNames,
): void {
  const { storageClass } = transition;
  const member = 'date' in transition ? 'Date' : days;
  const refuse = (message: string) => invalidArgument(`'${member}' in ${message}`, member);
  const minDays = storageClass.endsWith('_IA') ? INFREQUENT_ACCESS_DAYS : 0;
  if ('days' in transition && transition.days < minDays)
    throw refuse(
      `${action} action must be greater than or equal to ${minDays} for storageClass '${storageClass}'`,
    );
  if (previous !== undefined && timeOf(transition) <= timeOf(previous))
    throw refuse(
      `the '${action}' action for StorageClass '${storageClass}' must be greater than '${member}' in the '${action}' action for StorageClass '${previous.storageClass}'`,
    );
  if (expiry !== undefined && timeOf(expiry) <= timeOf(transition))
    throw refuse(`the ${expiration} action must be greater than '${member}' in the ${action} action`);
}
