// @module-tag nightly
// @module-tag needs/debian-servers
import { testScripts } from './test-scripts.ts';

testScripts('one-server');
