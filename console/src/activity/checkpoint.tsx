/**
 * A panel that shows the audit log's newest *checkpoint*, a signed statement of the log's size and Merkle
 * root. It also shows which *witnesses* (independent services that vouch for the log) have cosigned it.
 */
import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import KeyValuePairs from '@cloudscape-design/components/key-value-pairs';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import { type LogWitness, lockholm } from '../api/lockholm.ts';
import { useCall } from '../api/queries.ts';
import { MIN_COLUMN_WIDTH } from '../components/details.tsx';
import { Loaded } from '../components/loaded.tsx';
import { Time } from '../components/time.tsx';
import { Text } from './log.tsx';

export function Checkpoint() {
  const checkpoint = useCall(lockholm, 'GetCheckpoint', {});
  return (
    <Container
      header={
        <Header description="The server reports this checkpoint. To verify it, run lockholm audit verify on your own machine. A witness that the operator runs proves nothing.">
          Newest checkpoint of the log
        </Header>
      }
    >
      <Loaded query={checkpoint}>
        {({ Time: signed, Size, LogKey, Witnesses }) => (
          <KeyValuePairs
            minColumnWidth={MIN_COLUMN_WIDTH}
            columns={2}
            items={[
              { label: 'Signed', value: <Time value={signed} /> },
              { label: 'Entries of all accounts', value: Size.toLocaleString('en') },
              { label: 'Log key', value: <Text>{LogKey}</Text> },
              {
                label: 'Witnesses',
                value:
                  Witnesses.length === 0
                    ? 'None. Only a checkpoint that you saved would reveal a removed entry.'
                    : Witnesses.map((witness) => <Witness key={witness.Key} witness={witness} size={Size} />),
              },
            ]}
          />
        )}
      </Loaded>
    </Container>
  );
}

function Witness({ witness, size }: { readonly witness: LogWitness; readonly size: number }) {
  const [type, words] = witness.Disagrees
    ? (['error', 'claims to have seen another log'] as const)
    : witness.Cosigned
      ? (['success', 'has cosigned it'] as const)
      : (['warning', 'has not cosigned it'] as const);
  return (
    <div>
      <StatusIndicator type={type}>{`${witness.Key.split('+')[0]} ${words}`}</StatusIndicator>
      {!witness.Cosigned && witness.Time !== undefined && (
        <div>
          Its last cosignature, of <Time value={witness.Time} />, is{' '}
          {(size - witness.Size).toLocaleString('en')} entries behind.
        </div>
      )}
    </div>
  );
}
