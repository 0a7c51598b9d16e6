/**
 * Plays both sides of a copy without storing anything. The bucket `source` has many versions. Other buckets
 * list copies of most of them, so only some keys are left to copy.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';

const PAGE_SIZE = 1000;
const VERSIONS_OF_KEY = 10;

const versionId = (index: number): string => String(index).padStart(32, '0');

/** With `step`, this is the destination's page, which has copies of all keys but one in every `step`. */
function page(first: number, total: number, step?: number): string {
  const end = Math.min(first + PAGE_SIZE, total);
  const entries = Array.from({ length: end - first }, (_, i) => {
    const index = Math.floor((first + i) / VERSIONS_OF_KEY);
    if (step !== undefined && index % step === 0) return '';
    const key = `folder/object-${String(index).padStart(9, '0')}`;
    const id = versionId(first + i);
    const position = VERSIONS_OF_KEY - ((first + i) % VERSIONS_OF_KEY);
    const copy = step
      ? `<SourceVersionId>${id}</SourceVersionId><CopyPosition>${position}</CopyPosition>`
      : '';
    return `<Version><Key>${key}</Key><VersionId>${id}</VersionId><LastModified>2025-01-01T00:00:00Z</LastModified><Size>1</Size>${copy}</Version>`;
  });
  const next = `<IsTruncated>${end < total}</IsTruncated><NextVersionIdMarker>${end}</NextVersionIdMarker>`;
  return `<ListVersionsResult>${next}${entries.join('')}</ListVersionsResult>`;
}

/** One key in every `step` is left to copy. */
export async function startStandIn(
  versions: number,
  step: number,
): Promise<{ readonly endpoint: string; stop(): void }> {
  const server = createServer(async (request, response) => {
    const { pathname, searchParams: query } = new URL(request.url ?? '', 'http://stand-in');
    const reply = (): string => {
      if (request.method === 'POST') return JSON.stringify({ Marks: [] });
      if (query.has('versioning'))
        return '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
      if (query.has('object-lock')) return '<ObjectLockConfiguration/>';
      if (query.has('tagging')) return '<Tagging><TagSet/></Tagging>';
      if (request.method === 'PUT') return '';
      if (!query.has('versions')) return 'x';
      return page(
        Number(query.get('version-id-marker')),
        versions,
        pathname === '/source' ? undefined : step,
      );
    };
    const versionId = query.get('versionId');
    if (versionId !== null) response.setHeader('x-amz-version-id', versionId);
    if (request.method === 'PUT') response.setHeader('etag', '"1"');
    response.setHeader('x-amz-request-id', '1').setHeader('content-type', 'binary/octet-stream');
    request.resume().on('end', () => response.end(reply()));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    stop: () => server.close().closeAllConnections(),
  };
}
