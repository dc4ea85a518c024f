const ROOT = "--user=root:rootpw";
const ANN = "--user=ann:annpw";

/** The authentication part of the script in etcdctl-script.ts. It disables authentication again at the end. */
export const AUTH_TEXT = String.raw`
user add root:rootpw
user add root:other
user add ann --new-user-password=annpw
user add bob --interactive=false # in bobpw|
user add cert --no-password
user list
role add team
role add team
role add ''
role add other
role list
role get team
role grant-permission team readwrite team/ --prefix
role grant-permission team read shared
role grant-permission team write drop/a drop/m
role grant-permission team read x --from-key
role grant-permission team read z a
role grant-permission other read '' --prefix
role get team
role get other
role grant-permission team readwrite shared
role revoke-permission team x --from-key
role revoke-permission team x --from-key
role revoke-permission none x
role get team
user grant-role ann team
user grant-role ann team
user grant-role ann none
user revoke-role ann other
user get ann
user get ann --detail
user get ann -w json
auth enable
auth status ${ROOT} # new
auth status ${ANN} # new
auth enable ${ROOT}
role get root ${ROOT}
get team/a
put team/a 1
get team/a --user=ann:wrong
get team/a --user=nobody:annpw
member list -w simple # sorted
put team/a 1 ${ANN}
put team/a 2 --prev-kv ${ANN} --endpoints=$CLIENT2
get team/ --prefix ${ANN} --endpoints=$CLIENT3
get team --prefix ${ANN}
get a ${ANN}
get missing ${ANN}
put a 1 ${ANN}
put drop/b 1 ${ANN}
put drop/b 2 --prev-kv ${ANN}
get drop/b ${ANN}
del drop/a drop/z ${ANN}
del drop/a drop/m ${ANN}
txn ${ANN} # in value("team/a") = "2"||put team/b 1|||
txn ${ANN} # in value("a") = "2"||put team/b 1|||
txn ${ANN} # in |get team/a||get a||
watch team/ --prefix --rev=1 ${ANN} # lines 3
watch a ${ANN}
watch a
lease grant 100 ${ANN} # as LANN
put team/c 1 --lease=$LANN ${ANN}
lease timetolive $LANN --keys ${ANN}
lease keep-alive --once $LANN ${ANN}
put secret 1 --lease=$LANN ${ROOT}
lease timetolive $LANN --keys ${ANN}
put team/d 1 --lease=$LANN ${ANN}
lease revoke $LANN ${ANN}
lease revoke $LANN ${ROOT}
lock team/lock echo held ${ANN}
lock lock echo held ${ANN}
user list ${ANN}
user get ann ${ANN}
user get bob ${ANN}
role get team ${ANN}
role get other ${ANN}
role add mine ${ANN}
user grant-role ann root ${ANN}
defrag ${ANN}
auth disable ${ANN}
user delete root ${ROOT}
role delete root ${ROOT}
user revoke-role root root ${ROOT}
user passwd ann --interactive=false ${ROOT} # in newpw|
get team/a ${ANN}
get team/a --user=ann:newpw
user revoke-role ann team ${ROOT}
get team/a --user=ann:newpw
user grant-role bob other ${ROOT}
get team/a --user=bob:bobpw
role delete other ${ROOT}
user get bob ${ROOT}
user delete bob ${ROOT}
get team/a --user=bob:bobpw
auth disable ${ROOT}
auth status # new
get team/a
`.trim();
