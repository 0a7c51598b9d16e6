import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import { ApiError, isAccessDenied } from '../api/error.ts';
import { Prose } from './prose.tsx';

interface ErrorAlertProps {
  readonly error: Error;
  readonly onRetry?: (() => void) | undefined;
}

/** Shows an error with the server's unchanged message. */
export function ErrorAlert({ error, onRetry }: ErrorAlertProps) {
  const isDenied = isAccessDenied(error);
  return (
    <div role="alert">
      <Alert
        type={isDenied ? 'warning' : 'error'}
        header={isDenied ? 'Access denied' : error instanceof ApiError ? error.code : undefined}
        action={
          onRetry &&
          !isDenied && (
            <Button formAction="none" onClick={onRetry}>
              Try again
            </Button>
          )
        }
      >
        <Prose>{error.message}</Prose>
      </Alert>
    </div>
  );
}
