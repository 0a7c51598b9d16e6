/**
 * How long a download's blob URL stays valid. The browser does not report when it has started to save the
 * file.
 */
const SAVE_MS = 60_000;

/** Lets the browser save `content` as a file. */
export function saveFile(name: string, content: BlobPart): void {
  // A blob URL has the console's origin, so give it a content type that no browser renders.
  const href = URL.createObjectURL(new Blob([content], { type: 'application/octet-stream' }));
  Object.assign(document.createElement('a'), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), SAVE_MS);
}
