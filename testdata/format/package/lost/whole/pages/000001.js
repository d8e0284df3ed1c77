gravenPage(1,[
{"record":6,"op":0,"time":"2030-01-15T12:00:00.000000000Z","action":"put","kind":"key","key":"a","version":1,"latest":true,"sha256":"61ca48ac4aa8176a066bea6518cf73f4b7cfcee50c03bb3b0bdd72e8b34eae71","size":76,"class":"people","file":"files/000001/6-0-a.txt","stored":"stored/000001/6-0.bin","value_key":"e8WtgbDkEKkf6G5yxy51AKlHWq6BizjJ+PviNmXrPK2ClcwAvzAieuAhspSF1b884ag+caarOmJuz0yEXweT1A=="},
{"record":9,"op":0,"time":"2030-01-15T12:00:00.000000000Z","action":"put","kind":"key","key":"b","version":1,"latest":true,"sha256":"97c8490d891fb8b308ecb3d5a5dd7e0ede4217ce4d9a4fce21343c3603019503","size":76,"class":"people","lost":12},
]);
