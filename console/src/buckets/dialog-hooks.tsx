/** Hooks for the dialogs that read or change objects. */
import ProgressBar from '@cloudscape-design/components/progress-bar';
import { useQuery } from '@tanstack/react-query';
import { useEffect, useId, useRef, useState } from 'react';
import { useRegion } from '../api/session.ts';
import type { Transfer } from './transfer.ts';

/**
 * Loads data when a dialog opens. The data is never taken from the cache and never reloaded, so the user
 * confirms what the user has read.
 */
export function useSnapshot<Data>(load: (signal: AbortSignal) => Promise<Data>) {
  const [firstLoad] = useState(() => load);
  return useQuery({
    queryKey: ['snapshot', useId()],
    queryFn: ({ signal }) => firstLoad(signal),
    staleTime: 'static',
    gcTime: 0,
  });
}

/** Runs requests with a progress bar. Closing the dialog cancels them. */
export function useProgress(label: string) {
  const region = useRegion();
  const [percent, setPercent] = useState<number>();
  const controller = useRef<AbortController>(undefined);
  useEffect(() => () => controller.current?.abort(), []);
  function run(work: (transfer: Transfer) => Promise<void>): Promise<void> {
    controller.current = new AbortController();
    setPercent(0);
    const onProgress = (share: number) => setPercent(Math.floor(100 * share));
    return work({ region, signal: controller.current.signal, onProgress }).finally(() =>
      setPercent(undefined),
    );
  }
  return { run, progress: percent !== undefined && <ProgressBar label={label} value={percent} /> };
}
