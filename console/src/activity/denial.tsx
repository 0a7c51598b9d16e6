/** Explains why a request was denied, as `lockholm policy explain` does. */

import Box from '@cloudscape-design/components/box';
import { useQuery } from '@tanstack/react-query';
import { type DecisionExplanation, reasonsOf } from '../../../src/base/aws/decision-text.ts';
import { isDenialCode } from '../../../src/base/aws/event-result.ts';
import { type LogEvent, lockholm } from '../api/lockholm.ts';
import { CodeBlock } from '../components/code.tsx';
import { Loaded } from '../components/loaded.tsx';

/** The tagging API's denials are explained with the events of the calls that it makes, and not with its own. */
export const isDenial = ({ ErrorCode, ItemOutcome, Source }: LogEvent): boolean =>
  isDenialCode(ErrorCode) ||
  ((ItemOutcome === 'denied' || ItemOutcome === 'partly-denied') && Source !== 'tagging.amazonaws.com');

const NO_EXPLANATION =
  'No policy of your account denied this request. A fixed rule did, or a key or role of another account.';

/** Returns undefined if the account may not see the reason, or if no policy decided. */
async function explain(Message: string, signal: AbortSignal): Promise<DecisionExplanation | undefined> {
  let NextToken: string | undefined;
  do {
    const page = await lockholm.call('ExplainDenial', { Message, NextToken }, { signal });
    if (page.Explanation !== undefined) return JSON.parse(page.Explanation);
    NextToken = page.NextToken;
  } while (NextToken !== undefined);
  return undefined;
}

export function Denial({ eventId }: { readonly eventId: string }) {
  const query = useQuery({
    queryKey: ['lockholm', 'ExplainDenial', eventId],
    queryFn: async ({ signal }) => ({ found: await explain(eventId, signal) }),
  });
  return (
    <Box margin={{ bottom: 'm' }}>
      <Box variant="h3">Why it was denied</Box>
      <Loaded query={query}>
        {({ found }) =>
          found ? <CodeBlock name="explanation">{reasonsOf(found).join('\n')}</CodeBlock> : NO_EXPLANATION
        }
      </Loaded>
    </Box>
  );
}
