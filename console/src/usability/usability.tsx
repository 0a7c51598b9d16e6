/** Shows the problem of a key, a key store or a cluster: in a table cell, in an alert, or in a form. */
import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import Popover from '@cloudscape-design/components/popover';
import SpaceBetween from '@cloudscape-design/components/space-between';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import { useQueryClient } from '@tanstack/react-query';
import { runnable } from '../api/command.ts';
import { CodeBlock } from '../components/code.tsx';
import { Loading } from '../components/loaded.tsx';
import { Prose } from '../components/prose.tsx';
import type { Column } from '../components/resource-table.tsx';
import { inWords, State } from '../components/state.tsx';
import type { Problem } from './problems.ts';

interface ProblemProps {
  readonly problem: Problem | undefined;
}

const types = { unusable: 'error', degraded: 'warning', unknown: 'info' } as const;

/** Reloads everything on the page, such as after the user has run a command. */
export function CheckAgainButton() {
  const client = useQueryClient();
  return (
    <Button formAction="none" iconName="refresh" onClick={() => void client.invalidateQueries()}>
      Check again
    </Button>
  );
}

const Advice = ({ advice, command }: Pick<Problem, 'advice' | 'command'>) => (
  <SpaceBetween size="xs">
    <div>
      <Prose>{advice}</Prose>
    </div>
    {command && <CodeBlock name="command">{runnable(command)}</CodeBlock>}
  </SpaceBetween>
);

/**
 * Shows a problem's title, which opens its advice. Without a problem, it shows the API's `state`, if given.
 */
export function Usability({ problem, state }: ProblemProps & { readonly state?: string | undefined }) {
  if (problem === undefined) return state && <State value={state} />;
  if (problem.kind === 'loading') return <Loading />;
  return (
    <Popover
      header={problem.title}
      size="large"
      renderWithPortal
      content={
        <SpaceBetween size="xs">
          <Advice {...problem} />
          <CheckAgainButton />
        </SpaceBetween>
      }
    >
      <StatusIndicator type={types[problem.kind]}>
        <span className="whole-words">{problem.title}</span>
      </StatusIndicator>
    </Popover>
  );
}

export const UsabilityAlert = ({ problem }: ProblemProps) =>
  problem !== undefined &&
  problem.kind !== 'loading' && (
    <Alert type={types[problem.kind]} header={problem.title} action={<CheckAgainButton />}>
      <Advice {...problem} />
    </Alert>
  );

/**
 * Returns the items of a `Details` panel for a state. If there is a problem, they include the API's value.
 */
export const stateDetails = (state: string | undefined, problem: Problem | undefined) => ({
  State: <Usability state={state} problem={problem} />,
  'State in the API': problem && problem.kind !== 'loading' && state,
});

export const usabilityColumn = <Item,>(
  stateOf: (item: Item) => string | undefined,
  problemOf: (item: Item) => Problem | undefined,
): Required<Column<Item>> => ({
  header: 'State',
  value: (item) => problemOf(item)?.title ?? inWords(stateOf(item)),
  cell: (item) => <Usability state={stateOf(item)} problem={problemOf(item)} />,
});
