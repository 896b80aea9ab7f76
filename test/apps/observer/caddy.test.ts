// @module-tag nightly
// @module-tag needs/debian-servers
// @module-tag needs/machines
import { testScripts } from './test-scripts.ts';

testScripts('caddy');
