// @module-tag nightly
// @module-tag needs/haproxy
import { testScripts } from './test-scripts.ts';

testScripts('haproxy');
