import { runDev } from 'tserf';
import { pathOf, scenario } from './scenario.ts';

await runDev([`-config-file=${pathOf('agent.yaml')}`], scenario);
