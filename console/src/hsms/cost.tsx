import Box from '@cloudscape-design/components/box';
import { lockholm } from '../api/lockholm.ts';
import { useCall } from '../api/queries.ts';
import { Details } from '../components/details.tsx';
import { Loaded } from '../components/loaded.tsx';

/** The part of the custody report that is shown here (schemas/custody-report.json). */
interface Report {
  readonly subjects: readonly {
    readonly cost: readonly { readonly usd: number; readonly how: string }[];
  }[];
}

const dollars = new Intl.NumberFormat('en', { style: 'currency', currency: 'USD' });

/**
 * Shows what the cluster would have cost on AWS. The server meters HSM hours, and the custody report prices
 * them. The report's first figure is the cost so far.
 */
export const Cost = ({ clusterId }: { readonly clusterId: string }) => (
  <Loaded query={useCall(lockholm, 'ReportCustody', { Subject: clusterId })}>
    {(answer) => {
      const figure = (JSON.parse(answer.Report) as Report).subjects[0]?.cost[0];
      return (
        <Details
          title="Cost so far"
          description="What AWS would charge at its list price. Lockholm charges nothing."
          items={{
            'This cluster’s HSMs': figure && (
              <>
                <Box fontSize="heading-xl" fontWeight="bold">
                  {dollars.format(figure.usd)}
                </Box>
                <Box variant="small">{figure.how}</Box>
              </>
            ),
          }}
        />
      );
    }}
  </Loaded>
);
