import { AUTH_TEXT } from "./etcdctl-auth-script.js";

/**
 * The commands that `check etcdctl` runs, one per line. Arguments are split at spaces, except inside '…'. A command may
 * be followed by ` # ` and a list of remarks separated by `; `:
 *
 * - `in TEXT`: TEXT is the standard input, with `|` for a newline.
 * - `as NAME`: the hexadecimal id in the output becomes `$NAME`. `$N1` to `$N3` are the member ids, and `$ALL` is the
 * list of endpoints.
 * - `lines N`: the command never exits, so it is interrupted after N lines of output.
 * - `sorted`: the lines are sorted before comparison, because their order depends on ids or timing.
 * - `new`: the command requires etcdctl 3.6.
 * - `unseen`: the output depends on which member leads, so only the exit status is compared.
 * - `differs: TEXT`: the output may differ if docs/reference/etcd.md contains TEXT. The exit status must still match.
 */
const TEXT = String.raw`
get nothing
get nothing -w json
get '' --prefix -w json
del nothing
put a 1
put a 2 -w json
put a 3 --prev-kv
put b 1 --prev-kv
put b 2 --prev-kv -w json
put b 3 -w fields
put '' x
put empty ''
put 'with blank' 'two words'
put ключ значение
put -- -dash -value
put stdin # in from standard input|second line
put a --ignore-value
put missing --ignore-value
put a 4 --ignore-lease
put missing 4 --ignore-lease
put a 5 --lease=1234
put a 5 --lease=zz
put fruit/apple red
put fruit/cherry dark
put fruit/banana yellow
put fruit/date brown
put fruit/apple green
put fruit/elder black
put fruit/cherry bright
put fruit/apple blue
put fruit0 outside
get a
get a -w json
get a -w fields
get a --hex
get a --print-value-only
get a --keys-only
get a --consistency=s
get a --consistency=l
get ''
get empty
get empty -w json
get 'with blank'
get ключ
get ключ --hex
get -- -dash
get stdin
get a c
get c a
get c a -w json
get a a
get a b -w json
get fruit/ --prefix
get fruit/ --prefix -w json
get fruit/ --prefix -w fields
get fruit/ --prefix --keys-only
get fruit/ --prefix --keys-only -w json
get fruit/ --prefix --print-value-only
get fruit/ --prefix --limit=2
get fruit/ --prefix --limit=2 -w json
get fruit/ --prefix --limit=5 -w json
get fruit/ --prefix --limit=6 -w json
get fruit/ --prefix --limit=-1 -w json
get fruit/ --prefix --order=DESCEND
get fruit/ --prefix --order=DESCEND --limit=2 -w json
get fruit/ --prefix --order=ASCEND --limit=1 -w json
get fruit/ --prefix --sort-by=KEY --order=DESCEND --keys-only
get fruit/ --prefix --sort-by=CREATE
get fruit/ --prefix --sort-by=CREATE --order=DESCEND
get fruit/ --prefix --sort-by=CREATE --order=DESCEND --limit=1 -w json
get fruit/ --prefix --sort-by=MODIFY
get fruit/ --prefix --sort-by=MODIFY --limit=2 -w json
get fruit/ --prefix --sort-by=MODIFY --order=ASCEND --limit=2 -w json
get fruit/ --prefix --sort-by=MODIFY --order=DESCEND
get fruit/ --prefix --sort-by=VERSION
get fruit/ --prefix --sort-by=VERSION --order=DESCEND
get fruit/ --prefix --sort-by=VALUE
get fruit/ --prefix --sort-by=VALUE --order=DESCEND --keys-only
get fruit/ --prefix --sort-by=VALUE --order=ASCEND --limit=3 -w json
get fruit/ --prefix --consistency=s -w json
get fruit/ --prefix --count-only -w fields # new
get fruit/ --prefix --min-mod-rev=19 -w json # new
get fruit/ --prefix --max-mod-rev=19 -w json # new
get fruit/ --prefix --min-create-rev=16 --limit=1 -w json # new
get fruit/ --prefix --max-create-rev=16 -w json # new
get fruit/d --from-key
get '' --from-key --keys-only
get '' --prefix --limit=3 -w json
get a --rev=1
get a --rev=2
get a --rev=2 -w json
get a --rev=3 -w json
get a --rev=1000
get a --rev=-1
get '' --prefix --rev=6 -w json
get fruit/ --prefix --rev=16 --limit=1 -w json
get fruit/ --prefix --rev=1000
del empty
del empty
del ''
del stdin --prev-kv
del ключ --prev-kv -w json
del c a
del c a -w json
del fruit/d fruit/e --prev-kv
del fruit0 -w fields
del w --from-key --prev-kv -w json
get '' --prefix -w json
txn # in |put t 1|||
txn -w json # in |put t 2|get t|put u 1|del u2|||
txn # in value("t") = "2"||get t||put t never||
txn # in value("t") = "3"||put t never||get t||
txn # in value("t") != "3"||get t|||
txn # in value("t") > "1"|value("t") < "3"||get t|||
txn # in value("missing") != "x"||get t||get u||
txn # in version("t") = "2"||put t 3|||
txn # in version("t") > "7"||put t never|||
txn # in version("missing") = "0"||put once 1||get once||
txn # in create("once") = "0"||put once 2||get once||
txn # in mod("t") > "0"||del t|get t|||
txn -w json # in mod("t") = "0"||get u|put t 4|get t|del u|get u|||
txn -w fields # in mod("t") < "1000"||get fruit/ --prefix --limit=1|||
txn -w json # in |get fruit/ --prefix --sort-by=CREATE --order=DESCEND --limit=2|put sorted 1|||
txn -w json # in |get a --rev=2|put past 1|||
txn # in |get a --rev=1000|put never 1|||
txn # in |put d 1|put d 2|||
txn # in |put d 1|del d|||
txn # in |put d 1||put d 2||
txn # in |del c --prefix|del c|||
txn # in |put missing --ignore-value|||
txn # in |put d 1 --lease=99|||
txn # in version("d") = "99"||put d 1 --lease=99||get d||
txn -w json # in |||
txn -w json # in |del past --prev-kv|put d 3 --prev-kv|||
lease list
lease grant 1000 # as L1
lease grant 2000 # as L2
lease list # sorted
lease timetolive $L1
lease timetolive $L1 --keys
put leased 1 --lease=$L1
get leased -w json
lease timetolive $L1 --keys
put leased 2 --ignore-lease
get leased -w json
put leased --ignore-value --lease=$L2
get leased -w json
lease timetolive $L1 --keys
lease timetolive $L2 --keys
lease timetolive $L2 --keys -w json
lease keep-alive --once $L1
lease keep-alive --once $L2 -w json
lease keep-alive $L1 # lines 1
lease keep-alive --once 1234
lease keep-alive 1234
lease timetolive 1234
lease timetolive 1234 -w json
lease revoke 1234
lease revoke $L2 -w json
lease revoke $L2
get leased
lease timetolive $L2
put leased 3 --lease=$L2
lease list -w json
lease grant 9000000001
lease revoke $L1
lease list
lease grant 1 # as L3
lease grant 0 # as L4
watch a --rev=1 # lines 12
watch a --rev=3 --prev-kv # lines 10
watch a --rev=1 -w json # lines 1
watch a --rev=1 --hex # lines 6
watch fruit/ --prefix --rev=1 # lines 27
watch fruit/ --prefix --rev=18 --prev-kv -w json # lines 1
watch a c --rev=5 # lines 9
watch '' --prefix --rev=30 -w json # lines 1
watch leased --rev=1 --prev-kv # lines 18
watch c a
watch -i # in watch b --rev=1|; lines 9
watch b --rev=6 -- echo changed # lines 4
compaction 1000
compaction 5
compaction 5
compaction 4
compaction 7 --physical
get a --rev=6
get a --rev=7 -w json
get '' --prefix --rev=6
watch a --rev=6
watch a --rev=6 -w json
watch b --rev=7 --prev-kv -w json # lines 1
txn # in |get a --rev=2|||
compaction 23 --physical
watch empty --rev=23 -w json # lines 1
lock mutex echo held
lock mutex --ttl=5 echo again
lock mutex false
get mutex --prefix
elect office first # lines 2
get office --prefix
alarm list
alarm list -w json
alarm disarm
defrag
defrag --cluster # sorted
endpoint health
endpoint health --cluster # sorted
endpoint status # differs: sizes and indexes
endpoint status -w json # differs: sizes and indexes
endpoint status --cluster -w table # differs: sizes and indexes
endpoint hashkv # differs: Hashes are raftkv's own
endpoint hashkv --rev=30 --cluster # differs: Hashes are raftkv's own
endpoint hashkv --rev=3
endpoint hashkv --rev=1000
member list # sorted
member list --consistency=s # sorted; new
member add n4 --peer-urls=nonsense
member add n4 --peer-urls=http://$PEER1
member add n4 --learner --peer-urls=http://$SPARE1 # as N4; sorted
member list # sorted
member promote $N4
member promote $N1
member promote 1234
move-leader $N4 --endpoints=$ALL
member update $N4 --peer-urls=http://$SPARE2
member update 1234 --peer-urls=http://$SPARE1
member list # sorted; differs: remains a learner
member remove $N4
member remove $N4
member remove 1234
member list # sorted
move-leader $N2 --endpoints=$ALL # unseen
move-leader $N3 --endpoints=$ALL
move-leader $N3 --endpoints=$ALL
move-leader $N1
move-leader 1234 --endpoints=$ALL
put behind move
get behind --endpoints=$ALL
snapshot save $FILE
auth status # new
auth enable
auth disable
user list
role list
user get nobody
user delete nobody
user grant-role nobody none
role get none
role delete none
role grant-permission none read a
get a --user=nobody:secret
${AUTH_TEXT}
downgrade cancel # new
downgrade validate 3.1 # new
del '' --prefix
get '' --prefix -w json
`;

export interface Step {
  readonly line: string;
  readonly words: readonly string[];
  readonly remarks: ReadonlyMap<string, string>;
}

export const SCRIPT: readonly Step[] = TEXT.trim()
  .split("\n")
  .map((line) => {
    const [command = "", remarks = ""] = line.split(" # ");
    return {
      line,
      words: Array.from(command.matchAll(/'([^']*)'|\S+/g), ([word, quoted]) => quoted ?? word),
      remarks: new Map(
        remarks.split("; ").map((remark) => {
          const [, name = "", rest = ""] = /^(\w*):? ?(.*)$/.exec(remark) ?? [];
          return [name, rest];
        }),
      ),
    };
  });
