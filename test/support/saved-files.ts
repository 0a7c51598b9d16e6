/** Returns the bytes of a text as editors and shells save it. */

/** As the `>` of Windows PowerShell saves it. */
export const inUtf16 = (text: string): Buffer =>
  Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`, 'utf16le');

/** As older Windows editors save it. The text MUST have only characters of Latin-1. */
export const inWindows1252 = (text: string): Buffer => Buffer.from(text.replaceAll('\n', '\r\n'), 'latin1');
