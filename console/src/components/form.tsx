/**
 * Forms that submit a change to the server, on a page or in a dialog. Each shows the equivalent command, and
 * keeps its input after an error and while the user renews an expired sign-in.
 */
import Box from '@cloudscape-design/components/box';
import Button from '@cloudscape-design/components/button';
import Form from '@cloudscape-design/components/form';
import Modal from '@cloudscape-design/components/modal';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useMutation, useQueryClient } from '@tanstack/react-query';
import { type ReactNode, useId } from 'react';
import { EquivalentCommand } from './code.tsx';
import { ErrorAlert } from './error-alert.tsx';

/**
 * Runs a change, then reloads what the page shows. It also reloads after a failure, since some steps may have
 * succeeded.
 */
export function useAction<Input = void, Output = unknown>(run: (input: Input) => Promise<Output>) {
  const client = useQueryClient();
  return useMutation({ mutationFn: run, onSettled: () => void client.invalidateQueries() });
}

export interface ActionFormProps {
  readonly submitText: string;
  /** The command that is equivalent to the current input, from `client.command` or `awsCommand`. */
  readonly command: string | readonly string[];
  /** If it rejects, the form shows the error. */
  readonly onSubmit: () => Promise<unknown>;
  readonly onCancel?: () => void;
  readonly disabled?: boolean;
  readonly children?: ReactNode;
}

/** Scrolls an error into view. In a long dialog the buttons stay visible, but the error may be off screen. */
const reveal = (element: HTMLElement | null): void => void element?.scrollIntoView({ block: 'nearest' });

function useFormParts({
  submitText,
  command,
  onSubmit,
  onCancel,
  disabled = false,
  children,
}: ActionFormProps) {
  const id = useId();
  const { mutate, error, isPending } = useAction(onSubmit);
  const fields = (
    <form
      id={id}
      onKeyDown={(event) => {
        // Pressing Enter in a table's search field must not submit the form.
        if (event.key === 'Enter' && (event.target as HTMLInputElement).type === 'search')
          event.preventDefault();
      }}
      onSubmit={(event) => {
        event.preventDefault();
        // Otherwise React would pass a dialog's submit event on to the form that opened the dialog.
        event.stopPropagation();
        if (!disabled && !isPending) mutate();
      }}
    >
      <SpaceBetween size="l">
        {children}
        {command.length > 0 && <EquivalentCommand command={command} />}
        {error && (
          <div ref={reveal} className="form-error">
            <ErrorAlert error={error} />
          </div>
        )}
      </SpaceBetween>
    </form>
  );
  const buttons = (
    <SpaceBetween direction="horizontal" size="xs">
      {onCancel && (
        <Button variant="link" formAction="none" onClick={onCancel}>
          Cancel
        </Button>
      )}
      <Button variant="primary" form={id} loading={isPending} disabled={disabled}>
        {submitText}
      </Button>
    </SpaceBetween>
  );
  return { fields, buttons };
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

/** A form in a dialog. Render it only while it is open. */
export function ActionModal({ title, size = 'medium', onClose, onSubmit, ...props }: ActionModalProps) {
  const { fields, buttons } = useFormParts({
    ...props,
    onCancel: onClose,
    onSubmit: () => onSubmit().then(onClose),
  });
  return (
    <Modal visible size={size} header={title} onDismiss={onClose} footer={<Box float="right">{buttons}</Box>}>
      {fields}
    </Modal>
  );
}
