/** The Usage page, which shows the account's storage and HSMs in all Regions, with its limits. */
import { lockholm } from '../api/lockholm.ts';
import { useCall } from '../api/queries.ts';
import { Details } from '../components/details.tsx';
import { Loaded } from '../components/loaded.tsx';
import { Page } from '../components/page.tsx';
import { sizeText } from '../components/size.ts';

export default function UsagePage() {
  return (
    <Page title="Usage">
      <Loaded query={useCall(lockholm, 'GetAccountUsage', {})}>
        {({ Limit, HasDefaultShare, Hsms, HsmLimit, ...sizes }) => (
          <Details
            title="All Regions"
            description="At a limit you can still use, read, revoke and delete what you have. The operator sets the limits."
            items={{
              'Keys, policies and other records': sizeText(sizes.RowBytes),
              'Objects and HSM files': sizeText(sizes.ContentBytes),
              'Volumes and snapshots': sizeText(sizes.VolumeBytes),
              Total: sizeText(sizes.Bytes),
              'Storage limit':
                Limit === undefined
                  ? HasDefaultShare
                    ? 'A share of the free space'
                    : 'None'
                  : sizeText(Limit),
              HSMs: HsmLimit === undefined ? String(Hsms) : `${Hsms} of ${HsmLimit}`,
            }}
          />
        )}
      </Loaded>
    </Page>
  );
}
