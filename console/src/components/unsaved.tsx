/** Asks before the user leaves input that is not saved, or a task that is still running. */

import Box from '@cloudscape-design/components/box';
import Button from '@cloudscape-design/components/button';
import Modal from '@cloudscape-design/components/modal';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useEffect, useEffectEvent, useId, useLayoutEffect, useRef } from 'react';
import { NavigationType, useBlocker } from 'react-router';
import { createStore, useStore } from '../api/store.ts';

/** The question for each kind of loss. */
const questions = {
  input: { header: 'Discard your changes?', text: 'What you have entered is not saved.', leave: 'Discard' },
  task: {
    header: 'Leave before the task has finished?',
    text: 'The server may still carry it out, in whole or in part, and you may not see its result.',
    leave: 'Leave',
  },
  secret: { header: 'Discard the secret?', text: 'It cannot be shown again.', leave: 'Discard' },
};

interface Unsaved {
  readonly id: string;
  readonly kind: keyof typeof questions;
  discard(): void;
}

/** The user's attempt to leave. It proceeds as soon as nothing would be lost. */
interface Departure {
  /** The form that the user leaves. Without it, the user leaves the whole page. */
  readonly formId?: string;
  /** Waits for a running task without asking, because a form navigates as the last step of its task. */
  readonly waitsForTask?: boolean;
  proceed(): void;
  cancel?(): void;
}

const unsaved = createStore<readonly Unsaved[]>([]);
const departure = createStore<Departure | undefined>(undefined);

export const hasUnsaved = (): boolean => unsaved.get().length > 0;
const forget = (id: string): void => unsaved.set(unsaved.get().filter((each) => each.id !== id));
const lostBy = ({ formId }: Departure, all: readonly Unsaved[]): readonly Unsaved[] =>
  all.filter(({ id }) => formId === undefined || id === formId);

function depart(wanted: Departure): void {
  const isSafe = lostBy(wanted, unsaved.get()).length === 0;
  departure.set(isSafe ? undefined : wanted);
  if (isSafe) wanted.proceed();
}

/** Leaves the page in a way that the router does not see, such as by signing out. */
export const leavePage = (proceed: () => void): void => depart({ proceed });

addEventListener('beforeunload', (event) => {
  if (hasUnsaved()) event.preventDefault();
});

/**
 * Declares what is lost if the user leaves the calling component, or false for nothing. Returns the function
 * through which the component's own controls leave it.
 * @param onDiscard closes a dialog, which would otherwise stay open if only the URL's query changes.
 */
export function useUnsaved(kind: Unsaved['kind'] | false, onDiscard?: () => void) {
  const id = useId();
  const discard = useEffectEvent(() => onDiscard?.());
  useLayoutEffect(() => {
    if (kind === false) return undefined;
    unsaved.set([...unsaved.get(), { id, kind, discard: () => discard() }]);
    return () => forget(id);
  }, [id, kind]);
  return (proceed: () => void): void => depart({ formId: id, proceed });
}

/** Turns each navigation that would lose something into a departure. */
function useNavigationGuard(): void {
  const isTraversal = useRef(false);
  const blocker = useBlocker(({ currentLocation: from, nextLocation: to, historyAction }) => {
    isTraversal.current = historyAction === NavigationType.Pop;
    return hasUnsaved() && (from.pathname !== to.pathname || from.search !== to.search);
  });
  useEffect(() => {
    if (blocker.state === 'blocked')
      depart({ proceed: blocker.proceed, cancel: blocker.reset, waitsForTask: !isTraversal.current });
  }, [blocker]);
  useEffect(() => () => departure.set(undefined), []);
}

/** The dialog that asks. The layout renders it once, because a router can have only one blocker. */
export function UnsavedQuestion() {
  useNavigationGuard();
  const wanted = useStore(departure);
  const all = useStore(unsaved);
  const lost = wanted === undefined ? [] : lostBy(wanted, all);
  const kind = lost.at(-1)?.kind;
  useEffect(() => {
    if (wanted !== undefined && kind === undefined) depart(wanted);
  }, [wanted, kind]);
  if (kind === undefined || (kind === 'task' && wanted?.waitsForTask)) return null;

  function stay(): void {
    departure.set(undefined);
    wanted?.cancel?.();
  }
  function discardAll(): void {
    for (const { id, discard } of lost) {
      forget(id);
      discard();
    }
  }
  const { header, text, leave } = questions[kind];
  return (
    <Modal
      visible
      header={header}
      onDismiss={({ detail }) => detail.reason !== 'overlay' && stay()}
      footer={
        <Box float="right">
          <SpaceBetween direction="horizontal" size="xs">
            <Button onClick={discardAll}>{leave}</Button>
            <Button variant="primary" onClick={stay}>
              Stay
            </Button>
          </SpaceBetween>
        </Box>
      }
    >
      {text}
    </Modal>
  );
}
