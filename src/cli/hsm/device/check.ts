import { randomUUID } from 'node:crypto';
import { type Command, Option } from 'commander';
import { messageOf } from '../../../base/errors.ts';
import { toBroker } from '../../../keys/hsm/protocol/broker-messages.ts';
import { HsmError } from '../../../keys/hsm/protocol/errors.ts';
import { HsmLink } from '../../../keys/hsm/protocol/link.ts';
import { BrokerProcess } from '../../../keys/hsm-host/broker/process.ts';
import { type Device, readDevices } from '../../../keys/hsm-host/devices.ts';
import { EXIT_USAGE, Failure } from '../../failure.ts';
import { parsePath } from '../../path-argument.ts';
import { type Answer, setAnswerAction } from '../answer.ts';
import { readPin } from './login.ts';

export function registerDeviceCheck(device: Command): void {
  const command = device
    .command('check')
    .argument('<name>', 'the name of the device in the file')
    .description('load the module of a device on this machine, and report what its token lacks')
    .addOption(
      new Option('--devices <file>', 'the file of the setting devices')
        .env('LOCKHOLM_DEVICES')
        .argParser(parsePath)
        .makeOptionMandatory(),
    )
    .option('--pin-file <file>', 'also log in with this PIN (- for standard input), and try a temporary key')
    .option('--json', 'print JSON');
  setAnswerAction(command, async (options, name) => {
    const found = findDevice(options.devices, name);
    const pin = options.pinFile === undefined ? undefined : await readPin(options.pinFile);
    const broker = new BrokerProcess(name, () => undefined);
    const link = new HsmLink(await broker.connect(found), toBroker, { pauseWhenBlocked: false });
    try {
      return await check(link, pin);
    } catch (error) {
      if (!(error instanceof HsmError)) throw error;
      const reason = error.code === 'unavailable' ? 'its module crashed or hangs' : error.message;
      const hint = /no token|C_Initialize/.test(reason)
        ? ` Its module gets only the variables under environment in ${options.devices}, none of this shell's.`
        : '';
      throw new Failure(`The device ${name} cannot be used: ${reason}.${hint}`, undefined, error);
    } finally {
      link.close();
    }
  });
}

function findDevice(file: string, name: string): Device {
  try {
    const all = readDevices(file);
    const found = all.find((each) => each.name === name);
    if (found !== undefined) return found;
    throw new Error(`it has no device ${name}, only ${all.map((each) => each.name).join(', ')}`);
  } catch (error) {
    throw new Failure(`${file}: ${messageOf(error)}.`, EXIT_USAGE, error);
  }
}

async function check(link: HsmLink<typeof toBroker>, pin: string | undefined): Promise<Answer> {
  const { missing, ...token } = await link.call('describe', {});
  if (missing.length > 0) throw new HsmError('device', `its token lacks ${missing.join(' and ')}`);
  if (pin !== undefined) {
    const label = `lockholm-check-${randomUUID().slice(0, 8)}`;
    await link.call('login', { pin, isEntered: true });
    await link.call('generateKey', { label });
    await link.call('destroyKey', { label });
  }
  return {
    data: { ...token, 'key-tried': pin !== undefined },
    text: [
      `The token ${token.label} reports: ${token.manufacturer}, ${token.model}, serial ${token.serial}.`,
      'No mechanism is missing.',
      pin === undefined
        ? 'To try a key too, add --pin-file.'
        : 'A key was generated as never extractable, used and destroyed.',
    ].join('\n'),
  };
}
