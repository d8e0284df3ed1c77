gravenPage(1,[
{"record":4,"op":0,"time":"2030-01-15T12:00:00.000000000Z","action":"put","kind":"key","key":"events/app/2027-03-01T01/20270301T000000.000000000Z-B","version":1,"latest":true,"sha256":"6f750407450e79e026f4b1355f7c71f4cf45ea0b953fb0ee8879c0782124be3a","size":134,"type":"application/vnd.graven.events.v1","class":"main","file":"files/000001/4-0-events_app_2027-03-01T01_20270301T000000.000000000Z-B.txt"},
]);
