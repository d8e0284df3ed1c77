// Starts the Chromium that $CHROMIUM names. It reaches only this machine.
import { chromium } from 'playwright-core';
import { flags } from './flags.js';

export const launch = () => chromium.launch({ executablePath: process.env.CHROMIUM, args: flags });
