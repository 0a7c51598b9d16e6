/** The program through which confined processes start. Its arguments are their entry point and arguments. */
import { launch } from './launch.ts';

await launch();
