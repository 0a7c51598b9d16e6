import { kms } from '../api/kms.ts';
import { useList, usePolling } from '../api/queries.ts';
import { isChanging } from '../components/state.tsx';

/** Loads the Region's custom key stores, and polls while one is connecting or disconnecting. */
export function useKeyStores() {
  const list = useList(['kms', 'DescribeCustomKeyStores'], async (Marker, signal) => {
    const page = await kms.call('DescribeCustomKeyStores', { Marker }, { signal });
    return { items: page.CustomKeyStores, next: page.NextMarker };
  });
  usePolling(
    list.items.some(({ ConnectionState }) => isChanging(ConnectionState)),
    list,
  );
  return list;
}
