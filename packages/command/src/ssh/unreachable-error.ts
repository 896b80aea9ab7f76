import { CommandError } from '../output/output.js';

/** A server or its agent is down. It has refused no login, and its host key is not in doubt. */
export class UnreachableError extends CommandError {}
