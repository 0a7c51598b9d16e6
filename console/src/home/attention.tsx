/** The home page's list of problems, which `lockholm status --profile` prints too. */

import Alert from '@cloudscape-design/components/alert';
import Box from '@cloudscape-design/components/box';
import Button from '@cloudscape-design/components/button';
import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import SpaceBetween from '@cloudscape-design/components/space-between';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import { useNavigate } from 'react-router';
import { counted } from '../../../src/base/text/counted.ts';
import { runnable } from '../api/command.ts';
import { type ListedProblem, type ListProblemsResponse, lockholm } from '../api/lockholm.ts';
import { useCall } from '../api/queries.ts';
import { switchRegion, useRegion } from '../api/session.ts';
import { CodeBlock } from '../components/code.tsx';
import { Loading } from '../components/loaded.tsx';
import { Prose } from '../components/prose.tsx';
import { CheckAgainButton } from '../usability/usability.tsx';
import { RiskAlert } from './risk-alert.tsx';

export function Attention() {
  const { data, error, isFetching } = useCall(lockholm, 'ListProblems', {});
  return (
    <Container header={<Header actions={<CheckAgainButton />}>Needs attention</Header>}>
      <SpaceBetween size="s">
        {error && (
          <Alert type="warning" header="The problems could not be listed">
            <Prose>{error.message}</Prose>
          </Alert>
        )}
        {data && !error && <Problems listed={data} isCurrent={!isFetching} />}
        {isFetching && <Loading />}
      </SpaceBetween>
    </Container>
  );
}

interface ProblemsProps {
  readonly listed: ListProblemsResponse;
  readonly isCurrent: boolean;
}

function Problems({ listed: { Problems: problems, Unchecked, CoversServer }, isCurrent }: ProblemsProps) {
  return (
    <SpaceBetween size="s">
      {isCurrent && problems.every(({ IsNotice }) => IsNotice) && (
        <StatusIndicator type="success">
          {CoversServer ? 'The server has no problems.' : 'Your keys and key stores have no problems.'}
        </StatusIndicator>
      )}
      {problems.map((problem) =>
        problem.Key ? (
          <RiskAlert key={problem.Key.KeyArn} risk={problem.Key} />
        ) : (
          <ProblemAlert key={`${problem.Kind} ${problem.IsNotice} ${problem.Detail}`} problem={problem} />
        ),
      )}
      <Box color="text-body-secondary" fontSize="body-s">
        <Advice text={`Not checked: ${Unchecked.join(' ')}`} />
      </Box>
    </SpaceBetween>
  );
}

function ProblemAlert({ problem }: { readonly problem: ListedProblem }) {
  const { Kind, Level, Summary, Detail, Count, IsNotice, Machine, Resource, Region, Command } = problem;
  const machine = Machine === undefined ? '' : ` Act on the machine ${Machine}.`;
  const type = Level === 'warning' ? 'warning' : 'error';
  return (
    <Alert
      type={IsNotice ? 'info' : type}
      header={<Advice text={Summary} />}
      action={Resource && Region && <OpenButton id={Resource} region={Region} />}
    >
      <SpaceBetween size="xs">
        <div>
          <Prose>{`${Kind}: ${Detail ?? `${counted(Count, 'finding', 'findings')}, which may concern other tenants`}`}</Prose>
        </div>
        <div>
          <Advice text={IsNotice ? 'This needs no action from you.' : `${problem.Advice}${machine}`} />
        </div>
        {Command && <CodeBlock name="command">{runnable(Command)}</CodeBlock>}
      </SpaceBetween>
    </Alert>
  );
}

/** Shows one of the server's own texts, in which backticks enclose commands and settings. */
const Advice = ({ text }: { readonly text: string }) =>
  text.split('`').map((part, position) => {
    const key = `${position} ${part}`;
    return position % 2 === 1 ? <code key={key}>{part}</code> : <Prose key={key}>{part}</Prose>;
  });

/** Opens the page of a key store or a cluster, which has the cause of its problem, and the command to fix it. */
function OpenButton({ id, region }: { readonly id: string; readonly region: string }) {
  const navigate = useNavigate();
  const isHere = useRegion() === region;
  const path = id.startsWith('cluster-') ? `/hsms/${id}` : `/keys/stores/${id}`;
  return (
    <Button
      ariaLabel={`Open ${id}`}
      onClick={() => (isHere ? void navigate(path) : switchRegion(region, path))}
    >
      Open
    </Button>
  );
}
