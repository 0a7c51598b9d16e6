/** Buttons that open dialogs. */
import Button from '@cloudscape-design/components/button';
import Modal from '@cloudscape-design/components/modal';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { type ReactNode, useState } from 'react';
import { useNavigate } from 'react-router';
import type { InputOf, Model, NameIn } from '../../../src/base/aws/shapes/operation-model.ts';
import type { Client } from '../api/client.ts';
import { runnable } from '../api/command.ts';
import { CodeBlock } from './code.tsx';
import { type ActionFormProps, ActionModal, type ActionModalProps } from './form.tsx';
import { notify } from './notifications.tsx';

export interface DialogProps {
  readonly onClose: () => void;
}

interface ButtonProps {
  readonly text: string;
  readonly disabled?: boolean;
  /** Why the server would refuse the action. It disables the button, which shows it as a tooltip. */
  readonly disabledReason?: string | undefined;
  readonly variant?: 'normal' | 'primary';
}

/**
 * A button that opens a dialog. The dialog is rendered only while it is open, so its input is reset each
 * time.
 */
export function DialogButton({
  text,
  disabled = false,
  disabledReason = '',
  variant = 'normal',
  children,
}: ButtonProps & { readonly children: (onClose: () => void) => ReactNode }) {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <Button
        formAction="none"
        variant={variant}
        disabled={disabled || disabledReason !== ''}
        disabledReason={disabledReason}
        onClick={() => setOpen(true)}
      >
        {text}
      </Button>
      {isOpen && children(() => setOpen(false))}
    </>
  );
}

export type Change = Pick<ActionFormProps, 'command' | 'onSubmit'>;

/**
 * Returns the `command` and `onSubmit` of a form that makes one call, so that the command that is shown
 * always matches the call.
 */
export const calling = <M extends Model, N extends NameIn<M>>(
  client: Client<M>,
  name: N,
  input: InputOf<M, N>,
  success: string,
): Change => ({
  command: client.command(name, input),
  onSubmit: () => client.call(name, input).then(() => notify(success)),
});

/** Reports that someone else has changed what a form is based on. `what` is a noun, such as `The tag`. */
export const staleError = (what: string): Error =>
  new Error(
    `${what} has changed since it was loaded, so nothing was done. Choose Cancel to see it as it is now.`,
  );

/**
 * Returns a change that first reads a value again, and is refused unless that still equals `seen`, the value
 * that the user decided on. AWS's APIs have no conditional writes, so a change between the read and the write
 * goes unnoticed.
 */
export const ifUnchanged = <Value,>(
  what: string,
  seen: Value,
  read: () => Promise<Value>,
  { command, onSubmit }: Change,
): Change => ({
  command,
  async onSubmit() {
    if (JSON.stringify(await read()) !== JSON.stringify(seen)) throw staleError(what);
    return onSubmit();
  },
});

/** Returns the value that a dialog was opened with, whatever the page has reloaded since. */
export const useOpenedWith = <Value,>(value: Value): Value => useState(() => value)[0];

type Confirmation = Change &
  Pick<ActionFormProps, 'listPath'> & { readonly title: string; readonly children: ReactNode };

/** A button that asks for confirmation and then makes a change. `children` explains the effect. */
export const ConfirmButton = ({
  text,
  disabled = false,
  disabledReason = '',
  variant = 'normal',
  ...dialog
}: ButtonProps & Confirmation) => (
  // If a reload turns the button into its opposite, the dialog must close instead of reversing its effect.
  <DialogButton key={text} text={text} disabled={disabled} disabledReason={disabledReason} variant={variant}>
    {(onClose) => (
      <ConfirmDialog
        {...dialog}
        submitText={text}
        disabled={disabled || disabledReason !== ''}
        onClose={onClose}
      />
    )}
  </DialogButton>
);

/** If a reload disables the action, for example because its row is gone, the dialog keeps its text. */
function ConfirmDialog(props: ActionModalProps) {
  const opened = useOpenedWith(props);
  const { children, ...dialog } = props.disabled ? { ...opened, disabled: true } : props;
  return (
    <ActionModal {...dialog}>
      {/* The form would put each part of a sentence with values on a line of its own. */}
      <div>{children}</div>
    </ActionModal>
  );
}

/**
 * A button that shows a command to run, for a task whose secret must not enter the browser. `children`
 * explains why.
 */
export const CommandButton = ({
  title,
  command,
  children,
  ...button
}: ButtonProps & { readonly title: string; readonly command: string; readonly children: ReactNode }) => (
  <DialogButton {...button}>
    {(onClose) => (
      <Modal visible header={title} onDismiss={onClose}>
        <SpaceBetween size="m">
          <div>{children}</div>
          <CodeBlock name="command">{runnable(command)}</CodeBlock>
        </SpaceBetween>
      </Modal>
    )}
  </DialogButton>
);

/**
 * A button that deletes the page's resource after confirmation, and then leaves the page. `children` explains
 * what is lost.
 */
export function DeleteButton({
  name,
  thenGoTo,
  onSubmit,
  ...dialog
}: Change &
  Pick<ButtonProps, 'disabledReason'> & {
    readonly name: string;
    readonly thenGoTo: string;
    readonly children: ReactNode;
  }) {
  const navigate = useNavigate();
  return (
    <ConfirmButton
      {...dialog}
      text="Delete"
      listPath={thenGoTo}
      title={`Delete ${name}`}
      onSubmit={() => onSubmit().then(() => navigate(thenGoTo, { replace: true }))}
    />
  );
}
