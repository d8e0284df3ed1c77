// The flags of Chromium in tests and measurements. With them it reaches only this machine.

// Chromium reads only the last --disable-features, so this list repeats what Playwright turns off.
const unwanted = [
  'WebUIOmniboxPopup', 'WebUIOmniboxAimPopup', // hidden pages of the address bar, which every story's window would load
  'AimEnabled', 'LensOverlay', 'MediaRouter', 'NetworkTimeServiceQuerying', 'OptimizationHints', 'PreconnectToSearch',
  'AvoidCorsURLLoaderRestartOnRedirect', 'AvoidUnnecessaryBeforeUnloadCheckSync', 'DestroyProfileOnBrowserClose',
  'HttpsFirstBalancedModeAutoEnable', 'HttpsUpgrades', 'PaintHolding', 'ThirdPartyStoragePartitioning',
];

export const flags = ['--host-resolver-rules=MAP ledger.example 127.0.0.1, MAP localhost 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1', '--no-proxy-server', '--disable-gpu', `--disable-features=${unwanted}`];
