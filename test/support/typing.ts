import { PassThrough } from 'node:stream';

/** Returns a terminal that types the next answer at each prompt, and then only Enter. */
export function typing(answers: readonly string[]) {
  const input = Object.assign(new PassThrough(), { isTTY: true });
  const output = new PassThrough();
  const left = [...answers];
  output.setEncoding('utf8').on('data', (text: string) => {
    if (text.endsWith(': ')) setImmediate(() => input.write(`${left.shift() ?? ''}\n`));
  });
  return { input, output };
}
