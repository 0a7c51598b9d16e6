import Alert from '@cloudscape-design/components/alert';
import Box from '@cloudscape-design/components/box';
import Button from '@cloudscape-design/components/button';
import Link from '@cloudscape-design/components/link';
import { ApiError, hasCode, isAccessDenied, WrongRegionError } from '../api/error.ts';
import { switchRegion } from '../api/session.ts';
import { Prose } from './prose.tsx';

interface ErrorAlertProps {
  readonly error: Error;
  readonly onRetry?: (() => void) | undefined;
}

/** Headings for the codes of ordinary mistakes, which each service spells in its own way. */
const headings = [
  [/NotFound|^NoSuch/, 'Not found'],
  [/AlreadyExists/, 'The name is in use'],
  [/^LimitExceeded/, 'A limit was reached'],
  [/^Validation|^InvalidParameter|Malformed/, 'The input is not valid'],
] as const;

const headingOf = ({ code }: ApiError): string =>
  headings.find(([pattern]) => pattern.test(code))?.[1] ?? 'The request failed';

/** Shows an error with the server's unchanged message. */
export function ErrorAlert({ error, onRetry }: ErrorAlertProps) {
  if (error instanceof WrongRegionError) return <WrongRegion error={error} />;
  const isDenied = isAccessDenied(error);
  const failure = error instanceof ApiError && !isDenied ? error : undefined;
  // The message explains the mistake, and the same request would fail again.
  const isInvalid = hasCode(error, 'ValidationException');
  return (
    <div role="alert">
      <Alert
        type={isDenied ? 'warning' : 'error'}
        header={isDenied ? 'Access denied' : failure && headingOf(failure)}
        action={
          onRetry &&
          !isDenied &&
          !isInvalid && (
            <Button formAction="none" onClick={onRetry}>
              Try again
            </Button>
          )
        }
      >
        <Prose>{error.message}</Prose>
        {failure && !isInvalid && <Box fontSize="body-s">Error code: {failure.code}</Box>}
      </Alert>
    </div>
  );
}

interface LostAnswerProps {
  /** The page that shows whether the change was made, and the function that leaves the form for it. */
  readonly href: string;
  readonly onFollow: () => void;
}

/** Replaces the error of a change that got no answer, because repeating the change could do it twice. */
export const LostAnswerAlert = ({ href, onFollow }: LostAnswerProps) => (
  <div role="alert">
    <Alert type="warning" header="The server did not answer">
      The first attempt may have worked, and another one could repeat the change.{' '}
      <Link
        variant="primary"
        href={href}
        onFollow={(event) => {
          event.preventDefault();
          onFollow();
        }}
      >
        Check the list
      </Link>{' '}
      before you try again.
    </Alert>
  </div>
);

function WrongRegion({ error: { message, region } }: { readonly error: WrongRegionError }) {
  const reopen = () => switchRegion(region, location.pathname.replace(/^\/[^/]*/, '') + location.search);
  return (
    <div role="alert">
      <Alert
        action={
          <Button formAction="none" onClick={reopen}>
            Switch to {region}
          </Button>
        }
      >
        {message}
      </Alert>
    </div>
  );
}
