// @module-tag nightly
import { testScripts } from '../observer/test-scripts.ts';

testScripts('one-server');
