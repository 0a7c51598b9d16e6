/**
 * Forms that submit a change to the server, on a page or in a dialog. Each shows the equivalent command,
 * keeps its input after an error and while the user renews an expired sign-in, and asks before it discards
 * the input. While a change runs, Cancel is disabled unless it would stop the change.
 */

import Box from '@cloudscape-design/components/box';
import Button from '@cloudscape-design/components/button';
import Form from '@cloudscape-design/components/form';
import Modal from '@cloudscape-design/components/modal';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useMutation, useQueryClient } from '@tanstack/react-query';
import { type ReactNode, useId, useRef } from 'react';
import { useHref, useLocation, useNavigate } from 'react-router';
import { NoAnswerError } from '../api/error.ts';
import { EquivalentCommand } from './code.tsx';
import { ErrorAlert, LostAnswerAlert } from './error-alert.tsx';
import { SubmissionContext } from './fields.tsx';
import { useUnsaved } from './unsaved.tsx';

/**
 * Runs a change, then reloads what the page shows. It also reloads after a failure, since some steps may have
 * succeeded. `mutate` does nothing while the change runs, and with `once`, also after it has succeeded.
 */
export function useAction<Input = void, Output = unknown>(
  run: (input: Input) => Promise<Output>,
  { once = false } = {},
) {
  const client = useQueryClient();
  // `isPending` changes only with a later render, which a second click can precede.
  const isLocked = useRef(false);
  const mutation = useMutation({
    mutationFn: run,
    onSettled(_output, error) {
      isLocked.current = once && error === null;
      void client.invalidateQueries();
    },
  });
  function mutate(input: Input): void {
    if (isLocked.current) return;
    isLocked.current = true;
    mutation.mutate(input);
  }
  return { ...mutation, mutate };
}

/**
 * Submits a form once, and guards its input until then. `leave` runs a function that closes the form, after
 * asking if something would be lost.
 */
export function useSubmit(run: () => Promise<unknown>, isChanged: boolean, onDiscard?: () => void) {
  const action = useAction(run, { once: true });
  const leave = useUnsaved(action.isPending ? 'task' : isChanged && !action.isSuccess && 'input', onDiscard);
  return { ...action, leave };
}

export interface ActionFormProps {
  readonly submitText: string;
  /** The command that is equivalent to the current input, from `client.command` or `awsCommand`. */
  readonly command: string | readonly string[];
  /** Makes the change. A page's form must then close or navigate. If it rejects, the form shows the error. */
  readonly onSubmit: () => Promise<unknown>;
  /** Returns whether a field shows an error of `onSubmit`, so that the form does not repeat it. */
  readonly isFieldError?: (error: Error) => boolean;
  readonly onCancel?: () => void;
  /** Whether closing the form stops a change that is running, and the change then reports what it has done. */
  readonly canStop?: boolean;
  /** The page that shows the result of the change, unless cancelling the form leads there. */
  readonly listPath?: string;
  readonly disabled?: boolean;
  readonly children?: ReactNode;
}

/** Scrolls an error into view. In a long dialog the buttons stay visible, but the error may be off screen. */
const reveal = (element: HTMLElement | null): void => void element?.scrollIntoView({ block: 'nearest' });

/**
 * Returns whether the user has changed a form, judged by its command. The comparison starts when the user
 * first touches the form, because the command may depend on data that is loaded before that.
 */
function useChanged(command: ActionFormProps['command']) {
  const current = String(command);
  // Not a state, because a render in the capture phase would reset the input before its change is handled.
  const original = useRef<string>(undefined);
  function touch(): void {
    original.current ??= current;
  }
  return {
    isChanged: (original.current ?? current) !== current,
    listeners: {
      onPointerDownCapture: touch,
      onKeyDownCapture: touch,
      onInputCapture: touch,
      onDropCapture: touch,
    },
  };
}

/** Shows the error of a change. `close` leaves the form, for the list from which it was opened. */
export function SubmitError({
  error,
  listPath,
  close,
}: {
  readonly error: Error;
  readonly listPath?: string | undefined;
  readonly close?: (() => void) | undefined;
}) {
  const { pathname, search } = useLocation();
  const navigate = useNavigate();
  const path = listPath ?? pathname.replace(/\/_?create$/, '') + search;
  const href = useHref(path);
  if (!(error instanceof NoAnswerError)) return <ErrorAlert error={error} />;
  return <LostAnswerAlert href={href} onFollow={(!listPath && close) || (() => void navigate(path))} />;
}

/** With `closeDialog`, the form is in a dialog, whose Cancel button does not ask. */
function useFormParts(props: ActionFormProps, closeDialog?: () => void) {
  const { submitText, command, onSubmit, isFieldError, onCancel, listPath, children } = props;
  const { canStop = false, disabled = false } = props;
  const id = useId();
  const { isChanged, listeners } = useChanged(command);
  const { mutate, error, reset, isPending, leave } = useSubmit(onSubmit, isChanged, closeDialog);
  const cancel = closeDialog ?? (onCancel && (() => leave(onCancel)));
  const fields = (
    <form
      id={id}
      {...listeners}
      onKeyDown={(event) => {
        // Pressing Enter in a table's search field must not submit the form.
        if (event.key === 'Enter' && (event.target as HTMLInputElement).type === 'search')
          event.preventDefault();
      }}
      onSubmit={(event) => {
        event.preventDefault();
        // Otherwise React would pass a dialog's submit event on to the form that opened the dialog.
        event.stopPropagation();
        const invalid = event.currentTarget.querySelector<HTMLElement>('input[aria-invalid="true"]');
        if (invalid) invalid.focus();
        else if (!disabled) mutate();
      }}
    >
      <SubmissionContext value={{ error, reset }}>
        <SpaceBetween size="l">
          {children}
          {command.length > 0 && <EquivalentCommand command={command} />}
          {error && !isFieldError?.(error) && (
            <div ref={reveal} className="form-error">
              {canStop ? (
                <ErrorAlert error={error} />
              ) : (
                <SubmitError error={error} listPath={listPath} close={cancel} />
              )}
            </div>
          )}
        </SpaceBetween>
      </SubmissionContext>
    </form>
  );
  const buttons = (
    <SpaceBetween direction="horizontal" size="xs">
      {cancel && (
        <Button variant="link" formAction="none" disabled={isPending && !canStop} onClick={cancel}>
          Cancel
        </Button>
      )}
      <Button variant="primary" form={id} loading={isPending} disabled={disabled}>
        {submitText}
      </Button>
    </SpaceBetween>
  );
  return { fields, buttons, isPending, leave };
}

/** A form on a page. Other buttons in it need `formAction="none"`. */
export function ActionForm(props: ActionFormProps) {
  const { fields, buttons } = useFormParts(props);
  return <Form actions={buttons}>{fields}</Form>;
}

export type ActionModalProps = Omit<ActionFormProps, 'onCancel'> & {
  readonly title: string;
  readonly size?: 'medium' | 'large';
  /** Called after a success, and if the user cancels. */
  readonly onClose: () => void;
};

/** A form in a dialog. Render it only while it is open. A click beside it does nothing. */
export function ActionModal({ title, size = 'medium', onClose, onSubmit, ...props }: ActionModalProps) {
  const { fields, buttons, isPending, leave } = useFormParts(
    { ...props, onSubmit: () => onSubmit().then(onClose) },
    onClose,
  );
  function dismiss(reason: string): void {
    if (reason === 'closeButton' && !isPending) onClose();
    else if (reason !== 'overlay') leave(onClose);
  }
  return (
    <Modal
      visible
      size={size}
      header={title}
      onDismiss={({ detail }) => dismiss(detail.reason)}
      footer={<Box float="right">{buttons}</Box>}
    >
      {fields}
    </Modal>
  );
}
