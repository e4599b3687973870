# Print an optspec for argparse to handle cmd's options that are independent of any subcommand.
function __fish_quorate_global_optspecs
    string join \n endpoints= w/write-out= hex debug dial-timeout= command-timeout= keepalive-time= keepalive-timeout= max-request-bytes= max-recv-bytes= insecure-transport= insecure-discovery= insecure-skip-tls-verify cert= key= cacert= auth-jwt-token= user= password= d/discovery-srv= discovery-srv-name= h/help
end

function __fish_quorate_needs_command
    # Figure out if the current invocation already has a command.
    set -l cmd (commandline -opc)
    set -e cmd[1]
    argparse -s (__fish_quorate_global_optspecs) -- $cmd 2>/dev/null
    or return
    if set -q argv[1]
        # Also print the command, so this can be used to figure out what it is.
        echo $argv[1]
        return 1
    end
    return 0
end

function __fish_quorate_using_subcommand
    set -l cmd (__fish_quorate_needs_command)
    test -z "$cmd"
    and return 1
    contains -- $cmd[1] $argv
end

complete -c quorate -n "__fish_quorate_needs_command" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_needs_command" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_needs_command" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_needs_command" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_needs_command" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_needs_command" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_needs_command" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_needs_command" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_needs_command" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_needs_command" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_needs_command" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_needs_command" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_needs_command" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_needs_command" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_needs_command" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_needs_command" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_needs_command" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_needs_command" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_needs_command" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_needs_command" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_needs_command" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_needs_command" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_needs_command" -f -a "put" -d 'Put a key into the store'
complete -c quorate -n "__fish_quorate_needs_command" -f -a "get" -d 'Get a key or a range of keys'
complete -c quorate -n "__fish_quorate_needs_command" -f -a "del" -d 'Remove a key or a range of keys'
complete -c quorate -n "__fish_quorate_needs_command" -f -a "txn" -d 'Run operations in one transaction'
complete -c quorate -n "__fish_quorate_needs_command" -f -a "watch" -d 'Watch a key or a range of keys'
complete -c quorate -n "__fish_quorate_needs_command" -f -a "compaction" -d 'Compact the history up to a revision'
complete -c quorate -n "__fish_quorate_needs_command" -f -a "lease" -d 'Grant, renew, list and revoke leases'
complete -c quorate -n "__fish_quorate_needs_command" -f -a "member" -d 'List and change the members of the cluster'
complete -c quorate -n "__fish_quorate_needs_command" -f -a "discovery" -d 'Create, inspect and delete tokens by which the members of a new cluster find each other'
complete -c quorate -n "__fish_quorate_needs_command" -f -a "endpoint" -d 'Ask each endpoint about its health, status or hash'
complete -c quorate -n "__fish_quorate_needs_command" -f -a "move-leader" -d 'Transfer leadership to another member'
complete -c quorate -n "__fish_quorate_needs_command" -f -a "alarm" -d 'List and disarm alarms'
complete -c quorate -n "__fish_quorate_needs_command" -f -a "defrag" -d 'Defragment the storage of the members at the endpoints'
complete -c quorate -n "__fish_quorate_needs_command" -f -a "snapshot" -d 'Save the data of a cluster to a file, and make a new cluster from it'
complete -c quorate -n "__fish_quorate_needs_command" -f -a "migrate" -d 'Move the data of an etcd cluster to quorate, or back'
complete -c quorate -n "__fish_quorate_needs_command" -f -a "auth" -d 'Enable, disable or show authentication'
complete -c quorate -n "__fish_quorate_needs_command" -f -a "user" -d 'Manage users'
complete -c quorate -n "__fish_quorate_needs_command" -f -a "role" -d 'Manage roles'
complete -c quorate -n "__fish_quorate_needs_command" -f -a "lock" -d 'Hold a lock while a command runs, or until a signal'
complete -c quorate -n "__fish_quorate_needs_command" -f -a "elect" -d 'Campaign in an election, or observe its leader'
complete -c quorate -n "__fish_quorate_needs_command" -f -a "check" -d 'Check the speed and the memory use of the cluster'
complete -c quorate -n "__fish_quorate_needs_command" -f -a "version" -d 'Print the version'
complete -c quorate -n "__fish_quorate_needs_command" -f -a "options" -d 'List the global options'
complete -c quorate -n "__fish_quorate_needs_command" -f -a "completion" -d 'Print the completion script of a shell'
complete -c quorate -n "__fish_quorate_needs_command" -f -a "serve" -d 'Run a server'
complete -c quorate -n "__fish_quorate_needs_command" -f -a "bench" -d 'Measure a server: throughput, latency, processor time, memory'
complete -c quorate -n "__fish_quorate_needs_command" -f -a "sim" -d 'Simulate whole clusters under faults and check what their clients see'
complete -c quorate -n "__fish_quorate_needs_command" -f -a "recover" -d 'Recover a cluster that has lost its quorum, from the data directories that are left'
complete -c quorate -n "__fish_quorate_needs_command" -f -a "cert" -d 'Check TLS files'
complete -c quorate -n "__fish_quorate_needs_command" -f -a "generate" -d 'Write completion scripts or manual pages to a directory'
complete -c quorate -n "__fish_quorate_using_subcommand put" -l lease -d 'Lease to attach to the key, in hexadecimal' -r
complete -c quorate -n "__fish_quorate_using_subcommand put" -l ttl -d 'Delete the key after this many seconds, using a new lease whose id is printed' -r
complete -c quorate -n "__fish_quorate_using_subcommand put" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand put" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand put" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand put" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand put" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand put" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand put" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand put" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand put" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand put" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand put" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand put" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand put" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand put" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand put" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand put" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand put" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand put" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand put" -l prev-kv -d 'Return the previous key-value pair'
complete -c quorate -n "__fish_quorate_using_subcommand put" -l ignore-value -d 'Keep the value that the key has'
complete -c quorate -n "__fish_quorate_using_subcommand put" -l ignore-lease -d 'Keep the lease that the key has'
complete -c quorate -n "__fish_quorate_using_subcommand put" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand put" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand put" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand put" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand get" -l consistency -d 'Linearizable (l) or serializable (s)' -r
complete -c quorate -n "__fish_quorate_using_subcommand get" -l order -d 'Order of results: ASCEND or DESCEND' -r
complete -c quorate -n "__fish_quorate_using_subcommand get" -l sort-by -d 'What to sort by: CREATE, KEY, MODIFY, VALUE or VERSION' -r
complete -c quorate -n "__fish_quorate_using_subcommand get" -l limit -d 'Maximum number of results, 0 for all' -r
complete -c quorate -n "__fish_quorate_using_subcommand get" -l rev -d 'Revision to read at, 0 for the newest' -r
complete -c quorate -n "__fish_quorate_using_subcommand get" -l min-create-rev -d 'Smallest create revision' -r
complete -c quorate -n "__fish_quorate_using_subcommand get" -l max-create-rev -d 'Largest create revision' -r
complete -c quorate -n "__fish_quorate_using_subcommand get" -l min-mod-rev -d 'Smallest modification revision' -r
complete -c quorate -n "__fish_quorate_using_subcommand get" -l max-mod-rev -d 'Largest modification revision' -r
complete -c quorate -n "__fish_quorate_using_subcommand get" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand get" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand get" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand get" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand get" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand get" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand get" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand get" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand get" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand get" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand get" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand get" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand get" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand get" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand get" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand get" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand get" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand get" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand get" -l prefix -d 'Get the keys that begin with the key'
complete -c quorate -n "__fish_quorate_using_subcommand get" -l from-key -d 'Get the keys that are greater than or equal to the key'
complete -c quorate -n "__fish_quorate_using_subcommand get" -l keys-only -d 'Get only the keys'
complete -c quorate -n "__fish_quorate_using_subcommand get" -l count-only -d 'Get only the count, for the output format fields'
complete -c quorate -n "__fish_quorate_using_subcommand get" -l print-value-only -d 'Print only values, for the output format simple'
complete -c quorate -n "__fish_quorate_using_subcommand get" -l stream -d 'Stream the response in chunks'
complete -c quorate -n "__fish_quorate_using_subcommand get" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand get" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand get" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand get" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand del" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand del" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand del" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand del" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand del" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand del" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand del" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand del" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand del" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand del" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand del" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand del" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand del" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand del" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand del" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand del" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand del" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand del" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand del" -l prefix -d 'Delete the keys that begin with the key'
complete -c quorate -n "__fish_quorate_using_subcommand del" -l prev-kv -d 'Return the deleted key-value pairs'
complete -c quorate -n "__fish_quorate_using_subcommand del" -l from-key -d 'Delete the keys that are greater than or equal to the key'
complete -c quorate -n "__fish_quorate_using_subcommand del" -l range -d 'Delete a range of keys without the warning and the delay of 2 seconds'
complete -c quorate -n "__fish_quorate_using_subcommand del" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand del" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand del" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand del" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand txn" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand txn" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand txn" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand txn" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand txn" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand txn" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand txn" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand txn" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand txn" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand txn" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand txn" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand txn" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand txn" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand txn" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand txn" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand txn" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand txn" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand txn" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand txn" -s i -l interactive -d 'Prompt for each block'
complete -c quorate -n "__fish_quorate_using_subcommand txn" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand txn" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand txn" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand txn" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand watch" -l rev -d 'Revision to start at, 0 for now' -r
complete -c quorate -n "__fish_quorate_using_subcommand watch" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand watch" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand watch" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand watch" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand watch" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand watch" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand watch" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand watch" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand watch" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand watch" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand watch" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand watch" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand watch" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand watch" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand watch" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand watch" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand watch" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand watch" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand watch" -s i -l interactive -d 'Read watch and progress commands from standard input'
complete -c quorate -n "__fish_quorate_using_subcommand watch" -l prefix -d 'Watch the keys that begin with the key'
complete -c quorate -n "__fish_quorate_using_subcommand watch" -l prev-kv -d 'Get the key-value pair as it was before the event, too'
complete -c quorate -n "__fish_quorate_using_subcommand watch" -l progress-notify -d 'Request periodic progress notifications from the server'
complete -c quorate -n "__fish_quorate_using_subcommand watch" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand watch" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand watch" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand watch" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand compaction" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand compaction" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand compaction" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand compaction" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand compaction" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand compaction" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand compaction" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand compaction" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand compaction" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand compaction" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand compaction" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand compaction" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand compaction" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand compaction" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand compaction" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand compaction" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand compaction" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand compaction" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand compaction" -l physical -d 'Wait until the old revisions are removed from the disk'
complete -c quorate -n "__fish_quorate_using_subcommand compaction" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand compaction" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand compaction" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand compaction" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand lease; and not __fish_seen_subcommand_from grant revoke timetolive list keep-alive" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and not __fish_seen_subcommand_from grant revoke timetolive list keep-alive" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and not __fish_seen_subcommand_from grant revoke timetolive list keep-alive" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and not __fish_seen_subcommand_from grant revoke timetolive list keep-alive" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and not __fish_seen_subcommand_from grant revoke timetolive list keep-alive" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and not __fish_seen_subcommand_from grant revoke timetolive list keep-alive" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and not __fish_seen_subcommand_from grant revoke timetolive list keep-alive" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and not __fish_seen_subcommand_from grant revoke timetolive list keep-alive" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and not __fish_seen_subcommand_from grant revoke timetolive list keep-alive" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and not __fish_seen_subcommand_from grant revoke timetolive list keep-alive" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and not __fish_seen_subcommand_from grant revoke timetolive list keep-alive" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and not __fish_seen_subcommand_from grant revoke timetolive list keep-alive" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and not __fish_seen_subcommand_from grant revoke timetolive list keep-alive" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and not __fish_seen_subcommand_from grant revoke timetolive list keep-alive" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and not __fish_seen_subcommand_from grant revoke timetolive list keep-alive" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and not __fish_seen_subcommand_from grant revoke timetolive list keep-alive" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and not __fish_seen_subcommand_from grant revoke timetolive list keep-alive" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and not __fish_seen_subcommand_from grant revoke timetolive list keep-alive" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and not __fish_seen_subcommand_from grant revoke timetolive list keep-alive" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand lease; and not __fish_seen_subcommand_from grant revoke timetolive list keep-alive" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand lease; and not __fish_seen_subcommand_from grant revoke timetolive list keep-alive" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand lease; and not __fish_seen_subcommand_from grant revoke timetolive list keep-alive" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand lease; and not __fish_seen_subcommand_from grant revoke timetolive list keep-alive" -f -a "grant" -d 'Grant a lease'
complete -c quorate -n "__fish_quorate_using_subcommand lease; and not __fish_seen_subcommand_from grant revoke timetolive list keep-alive" -f -a "revoke" -d 'Revoke a lease, which deletes the keys attached to it'
complete -c quorate -n "__fish_quorate_using_subcommand lease; and not __fish_seen_subcommand_from grant revoke timetolive list keep-alive" -f -a "timetolive" -d 'Print the remaining time to live of a lease'
complete -c quorate -n "__fish_quorate_using_subcommand lease; and not __fish_seen_subcommand_from grant revoke timetolive list keep-alive" -f -a "list" -d 'List all leases'
complete -c quorate -n "__fish_quorate_using_subcommand lease; and not __fish_seen_subcommand_from grant revoke timetolive list keep-alive" -f -a "keep-alive" -d 'Keep a lease alive'
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from grant" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from grant" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from grant" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from grant" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from grant" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from grant" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from grant" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from grant" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from grant" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from grant" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from grant" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from grant" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from grant" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from grant" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from grant" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from grant" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from grant" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from grant" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from grant" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from grant" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from grant" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from grant" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from revoke" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from revoke" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from revoke" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from revoke" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from revoke" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from revoke" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from revoke" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from revoke" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from revoke" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from revoke" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from revoke" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from revoke" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from revoke" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from revoke" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from revoke" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from revoke" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from revoke" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from revoke" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from revoke" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from revoke" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from revoke" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from revoke" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from timetolive" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from timetolive" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from timetolive" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from timetolive" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from timetolive" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from timetolive" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from timetolive" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from timetolive" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from timetolive" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from timetolive" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from timetolive" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from timetolive" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from timetolive" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from timetolive" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from timetolive" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from timetolive" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from timetolive" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from timetolive" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from timetolive" -l keys -d 'Get the keys attached to the lease, too'
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from timetolive" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from timetolive" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from timetolive" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from timetolive" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from list" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from list" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from list" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from list" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from list" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from list" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from list" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from list" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from list" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from list" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from list" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from list" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from list" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from list" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from list" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from list" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from list" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from list" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from list" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from list" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from list" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from list" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from keep-alive" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from keep-alive" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from keep-alive" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from keep-alive" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from keep-alive" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from keep-alive" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from keep-alive" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from keep-alive" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from keep-alive" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from keep-alive" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from keep-alive" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from keep-alive" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from keep-alive" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from keep-alive" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from keep-alive" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from keep-alive" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from keep-alive" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from keep-alive" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from keep-alive" -l once -d 'Renew once and exit'
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from keep-alive" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from keep-alive" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from keep-alive" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand lease; and __fish_seen_subcommand_from keep-alive" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand member; and not __fish_seen_subcommand_from add replace remove update list promote" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and not __fish_seen_subcommand_from add replace remove update list promote" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and not __fish_seen_subcommand_from add replace remove update list promote" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and not __fish_seen_subcommand_from add replace remove update list promote" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and not __fish_seen_subcommand_from add replace remove update list promote" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and not __fish_seen_subcommand_from add replace remove update list promote" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and not __fish_seen_subcommand_from add replace remove update list promote" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and not __fish_seen_subcommand_from add replace remove update list promote" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and not __fish_seen_subcommand_from add replace remove update list promote" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and not __fish_seen_subcommand_from add replace remove update list promote" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and not __fish_seen_subcommand_from add replace remove update list promote" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and not __fish_seen_subcommand_from add replace remove update list promote" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and not __fish_seen_subcommand_from add replace remove update list promote" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and not __fish_seen_subcommand_from add replace remove update list promote" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and not __fish_seen_subcommand_from add replace remove update list promote" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and not __fish_seen_subcommand_from add replace remove update list promote" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and not __fish_seen_subcommand_from add replace remove update list promote" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and not __fish_seen_subcommand_from add replace remove update list promote" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and not __fish_seen_subcommand_from add replace remove update list promote" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand member; and not __fish_seen_subcommand_from add replace remove update list promote" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand member; and not __fish_seen_subcommand_from add replace remove update list promote" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand member; and not __fish_seen_subcommand_from add replace remove update list promote" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand member; and not __fish_seen_subcommand_from add replace remove update list promote" -f -a "add" -d 'Add a member to the cluster'
complete -c quorate -n "__fish_quorate_using_subcommand member; and not __fish_seen_subcommand_from add replace remove update list promote" -f -a "replace" -d 'Replace a member by a new one'
complete -c quorate -n "__fish_quorate_using_subcommand member; and not __fish_seen_subcommand_from add replace remove update list promote" -f -a "remove" -d 'Remove a member from the cluster'
complete -c quorate -n "__fish_quorate_using_subcommand member; and not __fish_seen_subcommand_from add replace remove update list promote" -f -a "update" -d 'Change the peer URLs of a member'
complete -c quorate -n "__fish_quorate_using_subcommand member; and not __fish_seen_subcommand_from add replace remove update list promote" -f -a "list" -d 'List the members of the cluster'
complete -c quorate -n "__fish_quorate_using_subcommand member; and not __fish_seen_subcommand_from add replace remove update list promote" -f -a "promote" -d 'Promote a learner to a voting member'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from add" -l peer-urls -d 'Peer URLs of the member, separated by commas' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from add" -l timeout -d 'Time limit for the whole command' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from add" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from add" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from add" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from add" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from add" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from add" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from add" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from add" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from add" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from add" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from add" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from add" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from add" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from add" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from add" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from add" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from add" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from add" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from add" -l learner -d 'Add a learner, which does not vote'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from add" -l wait -d 'Add a learner, wait until it has caught up, and promote it; with --learner do not promote it'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from add" -l dry-run -d 'Print the steps without running them'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from add" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from add" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from add" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from add" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from replace" -l peer-urls -d 'Peer URLs of the new member, separated by commas' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from replace" -l timeout -d 'Time limit for the whole command' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from replace" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from replace" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from replace" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from replace" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from replace" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from replace" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from replace" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from replace" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from replace" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from replace" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from replace" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from replace" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from replace" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from replace" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from replace" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from replace" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from replace" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from replace" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from replace" -l dry-run -d 'Print the steps without running them'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from replace" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from replace" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from replace" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from replace" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from remove" -l timeout -d 'Time limit for retries while the cluster is unhealthy' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from remove" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from remove" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from remove" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from remove" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from remove" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from remove" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from remove" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from remove" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from remove" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from remove" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from remove" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from remove" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from remove" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from remove" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from remove" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from remove" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from remove" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from remove" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from remove" -l even-if-quorum-is-lost -d 'Remove the member even if the cluster loses its quorum until other members return'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from remove" -l dry-run -d 'Print the steps without running them'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from remove" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from remove" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from remove" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from remove" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from update" -l peer-urls -d 'New peer URLs of the member, separated by commas' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from update" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from update" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from update" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from update" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from update" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from update" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from update" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from update" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from update" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from update" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from update" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from update" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from update" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from update" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from update" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from update" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from update" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from update" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from update" -l dry-run -d 'Print the steps without running them'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from update" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from update" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from update" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from update" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from list" -l consistency -d 'Linearizable (l) or serializable (s)' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from list" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from list" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from list" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from list" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from list" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from list" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from list" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from list" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from list" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from list" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from list" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from list" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from list" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from list" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from list" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from list" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from list" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from list" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from list" -l detail -d 'Show the status of each member: role, health, lag, version, size'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from list" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from list" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from list" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from list" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from promote" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from promote" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from promote" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from promote" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from promote" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from promote" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from promote" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from promote" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from promote" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from promote" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from promote" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from promote" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from promote" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from promote" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from promote" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from promote" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from promote" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from promote" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from promote" -l dry-run -d 'Print the steps without running them'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from promote" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from promote" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from promote" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand member; and __fish_seen_subcommand_from promote" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and not __fish_seen_subcommand_from new show delete" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and not __fish_seen_subcommand_from new show delete" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and not __fish_seen_subcommand_from new show delete" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and not __fish_seen_subcommand_from new show delete" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and not __fish_seen_subcommand_from new show delete" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and not __fish_seen_subcommand_from new show delete" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and not __fish_seen_subcommand_from new show delete" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and not __fish_seen_subcommand_from new show delete" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and not __fish_seen_subcommand_from new show delete" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and not __fish_seen_subcommand_from new show delete" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and not __fish_seen_subcommand_from new show delete" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and not __fish_seen_subcommand_from new show delete" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and not __fish_seen_subcommand_from new show delete" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and not __fish_seen_subcommand_from new show delete" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and not __fish_seen_subcommand_from new show delete" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and not __fish_seen_subcommand_from new show delete" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and not __fish_seen_subcommand_from new show delete" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and not __fish_seen_subcommand_from new show delete" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and not __fish_seen_subcommand_from new show delete" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and not __fish_seen_subcommand_from new show delete" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and not __fish_seen_subcommand_from new show delete" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and not __fish_seen_subcommand_from new show delete" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and not __fish_seen_subcommand_from new show delete" -f -a "new" -d 'Create a token for a new cluster and print it'
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and not __fish_seen_subcommand_from new show delete" -f -a "show" -d 'Show the size of a token\'s cluster and the members that have registered'
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and not __fish_seen_subcommand_from new show delete" -f -a "delete" -d 'Delete a token and its member registrations'
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from new" -l size -d 'Number of members that the cluster begins with' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from new" -l token -d 'Token to use; a random one when not given' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from new" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from new" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from new" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from new" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from new" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from new" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from new" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from new" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from new" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from new" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from new" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from new" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from new" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from new" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from new" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from new" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from new" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from new" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from new" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from new" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from new" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from new" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from show" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from show" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from show" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from show" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from show" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from show" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from show" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from show" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from show" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from show" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from show" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from show" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from show" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from show" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from show" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from show" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from show" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from show" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from show" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from show" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from show" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from show" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from delete" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from delete" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from delete" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from delete" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from delete" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from delete" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from delete" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from delete" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from delete" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from delete" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from delete" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from delete" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from delete" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from delete" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from delete" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from delete" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from delete" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from delete" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from delete" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from delete" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from delete" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand discovery; and __fish_seen_subcommand_from delete" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and not __fish_seen_subcommand_from health status hashkv" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and not __fish_seen_subcommand_from health status hashkv" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and not __fish_seen_subcommand_from health status hashkv" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and not __fish_seen_subcommand_from health status hashkv" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and not __fish_seen_subcommand_from health status hashkv" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and not __fish_seen_subcommand_from health status hashkv" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and not __fish_seen_subcommand_from health status hashkv" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and not __fish_seen_subcommand_from health status hashkv" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and not __fish_seen_subcommand_from health status hashkv" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and not __fish_seen_subcommand_from health status hashkv" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and not __fish_seen_subcommand_from health status hashkv" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and not __fish_seen_subcommand_from health status hashkv" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and not __fish_seen_subcommand_from health status hashkv" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and not __fish_seen_subcommand_from health status hashkv" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and not __fish_seen_subcommand_from health status hashkv" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and not __fish_seen_subcommand_from health status hashkv" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and not __fish_seen_subcommand_from health status hashkv" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and not __fish_seen_subcommand_from health status hashkv" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and not __fish_seen_subcommand_from health status hashkv" -l cluster -d 'Ask all members of the cluster'
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and not __fish_seen_subcommand_from health status hashkv" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and not __fish_seen_subcommand_from health status hashkv" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and not __fish_seen_subcommand_from health status hashkv" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and not __fish_seen_subcommand_from health status hashkv" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and not __fish_seen_subcommand_from health status hashkv" -f -a "health" -d 'Check the health of each endpoint'
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and not __fish_seen_subcommand_from health status hashkv" -f -a "status" -d 'Print the status of each endpoint'
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and not __fish_seen_subcommand_from health status hashkv" -f -a "hashkv" -d 'Print the hash of the history at each endpoint'
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from health" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from health" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from health" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from health" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from health" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from health" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from health" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from health" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from health" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from health" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from health" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from health" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from health" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from health" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from health" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from health" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from health" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from health" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from health" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from health" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from health" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from health" -l cluster -d 'Ask all members of the cluster'
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from health" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from status" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from status" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from status" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from status" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from status" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from status" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from status" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from status" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from status" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from status" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from status" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from status" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from status" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from status" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from status" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from status" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from status" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from status" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from status" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from status" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from status" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from status" -l cluster -d 'Ask all members of the cluster'
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from status" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from hashkv" -l rev -d 'Newest revision to hash, 0 for the current revision' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from hashkv" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from hashkv" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from hashkv" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from hashkv" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from hashkv" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from hashkv" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from hashkv" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from hashkv" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from hashkv" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from hashkv" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from hashkv" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from hashkv" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from hashkv" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from hashkv" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from hashkv" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from hashkv" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from hashkv" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from hashkv" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from hashkv" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from hashkv" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from hashkv" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from hashkv" -l cluster -d 'Ask all members of the cluster'
complete -c quorate -n "__fish_quorate_using_subcommand endpoint; and __fish_seen_subcommand_from hashkv" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand move-leader" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand move-leader" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand move-leader" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand move-leader" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand move-leader" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand move-leader" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand move-leader" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand move-leader" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand move-leader" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand move-leader" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand move-leader" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand move-leader" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand move-leader" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand move-leader" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand move-leader" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand move-leader" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand move-leader" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand move-leader" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand move-leader" -l dry-run -d 'Print the steps without running them'
complete -c quorate -n "__fish_quorate_using_subcommand move-leader" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand move-leader" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand move-leader" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand move-leader" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and not __fish_seen_subcommand_from list disarm" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and not __fish_seen_subcommand_from list disarm" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and not __fish_seen_subcommand_from list disarm" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and not __fish_seen_subcommand_from list disarm" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and not __fish_seen_subcommand_from list disarm" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and not __fish_seen_subcommand_from list disarm" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and not __fish_seen_subcommand_from list disarm" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and not __fish_seen_subcommand_from list disarm" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and not __fish_seen_subcommand_from list disarm" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and not __fish_seen_subcommand_from list disarm" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and not __fish_seen_subcommand_from list disarm" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and not __fish_seen_subcommand_from list disarm" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and not __fish_seen_subcommand_from list disarm" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and not __fish_seen_subcommand_from list disarm" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and not __fish_seen_subcommand_from list disarm" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and not __fish_seen_subcommand_from list disarm" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and not __fish_seen_subcommand_from list disarm" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and not __fish_seen_subcommand_from list disarm" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and not __fish_seen_subcommand_from list disarm" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and not __fish_seen_subcommand_from list disarm" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and not __fish_seen_subcommand_from list disarm" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and not __fish_seen_subcommand_from list disarm" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and not __fish_seen_subcommand_from list disarm" -f -a "list" -d 'List all alarms'
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and not __fish_seen_subcommand_from list disarm" -f -a "disarm" -d 'Disarm all alarms'
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from list" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from list" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from list" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from list" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from list" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from list" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from list" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from list" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from list" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from list" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from list" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from list" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from list" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from list" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from list" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from list" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from list" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from list" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from list" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from list" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from list" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from list" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from disarm" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from disarm" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from disarm" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from disarm" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from disarm" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from disarm" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from disarm" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from disarm" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from disarm" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from disarm" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from disarm" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from disarm" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from disarm" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from disarm" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from disarm" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from disarm" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from disarm" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from disarm" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from disarm" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from disarm" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from disarm" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand alarm; and __fish_seen_subcommand_from disarm" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand defrag" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand defrag" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand defrag" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand defrag" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand defrag" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand defrag" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand defrag" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand defrag" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand defrag" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand defrag" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand defrag" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand defrag" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand defrag" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand defrag" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand defrag" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand defrag" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand defrag" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand defrag" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand defrag" -l cluster -d 'Defragment all members of the cluster'
complete -c quorate -n "__fish_quorate_using_subcommand defrag" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand defrag" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand defrag" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand defrag" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and not __fish_seen_subcommand_from save status hashkv restore" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and not __fish_seen_subcommand_from save status hashkv restore" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and not __fish_seen_subcommand_from save status hashkv restore" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and not __fish_seen_subcommand_from save status hashkv restore" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and not __fish_seen_subcommand_from save status hashkv restore" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and not __fish_seen_subcommand_from save status hashkv restore" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and not __fish_seen_subcommand_from save status hashkv restore" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and not __fish_seen_subcommand_from save status hashkv restore" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and not __fish_seen_subcommand_from save status hashkv restore" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and not __fish_seen_subcommand_from save status hashkv restore" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and not __fish_seen_subcommand_from save status hashkv restore" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and not __fish_seen_subcommand_from save status hashkv restore" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and not __fish_seen_subcommand_from save status hashkv restore" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and not __fish_seen_subcommand_from save status hashkv restore" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and not __fish_seen_subcommand_from save status hashkv restore" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and not __fish_seen_subcommand_from save status hashkv restore" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and not __fish_seen_subcommand_from save status hashkv restore" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and not __fish_seen_subcommand_from save status hashkv restore" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and not __fish_seen_subcommand_from save status hashkv restore" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and not __fish_seen_subcommand_from save status hashkv restore" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and not __fish_seen_subcommand_from save status hashkv restore" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and not __fish_seen_subcommand_from save status hashkv restore" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and not __fish_seen_subcommand_from save status hashkv restore" -f -a "save" -d 'Save a snapshot of one member to a file'
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and not __fish_seen_subcommand_from save status hashkv restore" -f -a "status" -d 'Print the hash, the revision, the number of keys and the size of a snapshot'
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and not __fish_seen_subcommand_from save status hashkv restore" -f -a "hashkv" -d 'Print the hash of the history in a snapshot, which `endpoint hashkv` prints for a server'
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and not __fish_seen_subcommand_from save status hashkv restore" -f -a "restore" -d 'Make the data directory of a new cluster\'s member from a snapshot'
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from save" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from save" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from save" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from save" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from save" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from save" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from save" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from save" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from save" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from save" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from save" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from save" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from save" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from save" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from save" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from save" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from save" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from save" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from save" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from save" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from save" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from save" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from status" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from status" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from status" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from status" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from status" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from status" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from status" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from status" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from status" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from status" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from status" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from status" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from status" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from status" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from status" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from status" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from status" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from status" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from status" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from status" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from status" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from status" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from hashkv" -l rev -d 'Newest revision to hash, 0 for the last one' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from hashkv" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from hashkv" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from hashkv" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from hashkv" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from hashkv" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from hashkv" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from hashkv" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from hashkv" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from hashkv" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from hashkv" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from hashkv" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from hashkv" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from hashkv" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from hashkv" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from hashkv" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from hashkv" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from hashkv" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from hashkv" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from hashkv" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from hashkv" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from hashkv" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from hashkv" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from restore" -l data-dir -d 'Data directory to write, absent or empty; by default the member\'s name with ".etcd"' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from restore" -l name -d 'Set the name of the member that the directory is for' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from restore" -l initial-advertise-peer-urls -d 'Advertise these URLs to the other members' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from restore" -l initial-cluster -d 'Name the members of the new cluster as a list of NAME=URL' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from restore" -l initial-cluster-token -d 'Set a token that distinguishes this cluster from others' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from restore" -l wal-dir -d 'Write the raft log to this directory instead, absent or empty' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from restore" -l bump-revision -d 'Raise the revision by this amount; needs --mark-compacted' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from restore" -l initial-memory-map-size -d 'Not used; etcd\'s initial size of the memory map' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from restore" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from restore" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from restore" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from restore" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from restore" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from restore" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from restore" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from restore" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from restore" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from restore" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from restore" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from restore" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from restore" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from restore" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from restore" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from restore" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from restore" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from restore" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from restore" -l mark-compacted -d 'Mark all history as compacted, so that watches from an old revision end with an error; needs --bump-revision'
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from restore" -l skip-hash-check -d 'Accept a file without a SHA-256 at its end, such as the database file of a member'
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from restore" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from restore" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from restore" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand snapshot; and __fish_seen_subcommand_from restore" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and not __fish_seen_subcommand_from import export live" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and not __fish_seen_subcommand_from import export live" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and not __fish_seen_subcommand_from import export live" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and not __fish_seen_subcommand_from import export live" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and not __fish_seen_subcommand_from import export live" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and not __fish_seen_subcommand_from import export live" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and not __fish_seen_subcommand_from import export live" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and not __fish_seen_subcommand_from import export live" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and not __fish_seen_subcommand_from import export live" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and not __fish_seen_subcommand_from import export live" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and not __fish_seen_subcommand_from import export live" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and not __fish_seen_subcommand_from import export live" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and not __fish_seen_subcommand_from import export live" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and not __fish_seen_subcommand_from import export live" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and not __fish_seen_subcommand_from import export live" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and not __fish_seen_subcommand_from import export live" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and not __fish_seen_subcommand_from import export live" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and not __fish_seen_subcommand_from import export live" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and not __fish_seen_subcommand_from import export live" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and not __fish_seen_subcommand_from import export live" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and not __fish_seen_subcommand_from import export live" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and not __fish_seen_subcommand_from import export live" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and not __fish_seen_subcommand_from import export live" -f -a "import" -d 'Make the data directory of a new cluster\'s member from that of an etcd member, or from a snapshot'
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and not __fish_seen_subcommand_from import export live" -f -a "export" -d 'Make the data directory of a new etcd cluster\'s member'
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and not __fish_seen_subcommand_from import export live" -f -a "live" -d 'Copy a running etcd cluster to a running quorate cluster, and switch over'
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from import" -l from-wal-dir -d 'Directory of the etcd member\'s write-ahead log, if it is not in PATH' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from import" -l data-dir -d 'Data directory to write, absent or empty; by default the member\'s name with ".etcd"' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from import" -l name -d 'Set the name of the member that the directory is for' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from import" -l initial-advertise-peer-urls -d 'Advertise these URLs to the other members' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from import" -l initial-cluster -d 'Name the members of the new cluster as a list of NAME=URL' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from import" -l initial-cluster-token -d 'Set a token that distinguishes this cluster from others' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from import" -l wal-dir -d 'Write the raft log to this directory instead, absent or empty' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from import" -l bump-revision -d 'Raise the revision by this amount; needs --mark-compacted' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from import" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from import" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from import" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from import" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from import" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from import" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from import" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from import" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from import" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from import" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from import" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from import" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from import" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from import" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from import" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from import" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from import" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from import" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from import" -l mark-compacted -d 'Mark all history as compacted, so that watches from an old revision end with an error; needs --bump-revision'
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from import" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from import" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from import" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from import" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from export" -l from-wal-dir -d 'Directory of the member\'s raft log, if it is not in PATH' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from export" -l data-dir -d 'Data directory to write, absent or empty; by default the member\'s name with ".etcd"' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from export" -l name -d 'Set the name of the member that the directory is for' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from export" -l initial-advertise-peer-urls -d 'Advertise these URLs to the other members' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from export" -l initial-cluster -d 'Name the members of the new cluster as a list of NAME=URL' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from export" -l initial-cluster-token -d 'Set a token that distinguishes this cluster from others' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from export" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from export" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from export" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from export" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from export" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from export" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from export" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from export" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from export" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from export" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from export" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from export" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from export" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from export" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from export" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from export" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from export" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from export" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from export" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from export" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from export" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from export" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -l from -d 'Addresses of the members to copy from, separated by commas' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -l max-freeze -d 'Longest time for which --finish may refuse writes; then it gives up and releases the source' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -l temp-dir -d 'Directory for snapshots of the source; it needs space for its database' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -l from-user -d 'User of the source with the role root: name[:password]; also for the new cluster, unless --user is given' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -l from-cacert -d 'CA bundle that verifies the source\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -l from-cert -d 'Certificate file that identifies this client to the source' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -l from-key -d 'Key file of that certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -l finish -d 'Copy the rest, stop writes to the source, compare both clusters and open the new one'
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -l abort -d 'Let the source accept writes again after an interrupted --finish'
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -l status -d 'Show how far the new cluster is behind'
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -l from-insecure-skip-tls-verify -d 'Do not verify the source\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand migrate; and __fish_seen_subcommand_from live" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand auth; and not __fish_seen_subcommand_from enable disable status" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and not __fish_seen_subcommand_from enable disable status" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and not __fish_seen_subcommand_from enable disable status" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and not __fish_seen_subcommand_from enable disable status" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and not __fish_seen_subcommand_from enable disable status" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and not __fish_seen_subcommand_from enable disable status" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and not __fish_seen_subcommand_from enable disable status" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and not __fish_seen_subcommand_from enable disable status" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and not __fish_seen_subcommand_from enable disable status" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and not __fish_seen_subcommand_from enable disable status" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and not __fish_seen_subcommand_from enable disable status" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and not __fish_seen_subcommand_from enable disable status" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and not __fish_seen_subcommand_from enable disable status" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and not __fish_seen_subcommand_from enable disable status" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and not __fish_seen_subcommand_from enable disable status" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and not __fish_seen_subcommand_from enable disable status" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and not __fish_seen_subcommand_from enable disable status" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and not __fish_seen_subcommand_from enable disable status" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and not __fish_seen_subcommand_from enable disable status" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand auth; and not __fish_seen_subcommand_from enable disable status" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand auth; and not __fish_seen_subcommand_from enable disable status" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand auth; and not __fish_seen_subcommand_from enable disable status" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand auth; and not __fish_seen_subcommand_from enable disable status" -f -a "enable" -d 'Enable authentication; the user root must exist'
complete -c quorate -n "__fish_quorate_using_subcommand auth; and not __fish_seen_subcommand_from enable disable status" -f -a "disable" -d 'Disable authentication'
complete -c quorate -n "__fish_quorate_using_subcommand auth; and not __fish_seen_subcommand_from enable disable status" -f -a "status" -d 'Show whether authentication is enabled'
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from enable" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from enable" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from enable" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from enable" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from enable" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from enable" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from enable" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from enable" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from enable" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from enable" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from enable" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from enable" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from enable" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from enable" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from enable" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from enable" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from enable" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from enable" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from enable" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from enable" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from enable" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from enable" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from disable" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from disable" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from disable" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from disable" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from disable" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from disable" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from disable" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from disable" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from disable" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from disable" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from disable" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from disable" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from disable" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from disable" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from disable" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from disable" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from disable" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from disable" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from disable" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from disable" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from disable" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from disable" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from status" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from status" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from status" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from status" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from status" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from status" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from status" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from status" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from status" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from status" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from status" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from status" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from status" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from status" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from status" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from status" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from status" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from status" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from status" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from status" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from status" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand auth; and __fish_seen_subcommand_from status" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand user; and not __fish_seen_subcommand_from add delete get list passwd grant-role revoke-role" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and not __fish_seen_subcommand_from add delete get list passwd grant-role revoke-role" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and not __fish_seen_subcommand_from add delete get list passwd grant-role revoke-role" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and not __fish_seen_subcommand_from add delete get list passwd grant-role revoke-role" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and not __fish_seen_subcommand_from add delete get list passwd grant-role revoke-role" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and not __fish_seen_subcommand_from add delete get list passwd grant-role revoke-role" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and not __fish_seen_subcommand_from add delete get list passwd grant-role revoke-role" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and not __fish_seen_subcommand_from add delete get list passwd grant-role revoke-role" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and not __fish_seen_subcommand_from add delete get list passwd grant-role revoke-role" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and not __fish_seen_subcommand_from add delete get list passwd grant-role revoke-role" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and not __fish_seen_subcommand_from add delete get list passwd grant-role revoke-role" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and not __fish_seen_subcommand_from add delete get list passwd grant-role revoke-role" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and not __fish_seen_subcommand_from add delete get list passwd grant-role revoke-role" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and not __fish_seen_subcommand_from add delete get list passwd grant-role revoke-role" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and not __fish_seen_subcommand_from add delete get list passwd grant-role revoke-role" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and not __fish_seen_subcommand_from add delete get list passwd grant-role revoke-role" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and not __fish_seen_subcommand_from add delete get list passwd grant-role revoke-role" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and not __fish_seen_subcommand_from add delete get list passwd grant-role revoke-role" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and not __fish_seen_subcommand_from add delete get list passwd grant-role revoke-role" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand user; and not __fish_seen_subcommand_from add delete get list passwd grant-role revoke-role" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand user; and not __fish_seen_subcommand_from add delete get list passwd grant-role revoke-role" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand user; and not __fish_seen_subcommand_from add delete get list passwd grant-role revoke-role" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand user; and not __fish_seen_subcommand_from add delete get list passwd grant-role revoke-role" -f -a "add" -d 'Add a user'
complete -c quorate -n "__fish_quorate_using_subcommand user; and not __fish_seen_subcommand_from add delete get list passwd grant-role revoke-role" -f -a "delete" -d 'Delete a user'
complete -c quorate -n "__fish_quorate_using_subcommand user; and not __fish_seen_subcommand_from add delete get list passwd grant-role revoke-role" -f -a "get" -d 'Show a user\'s roles'
complete -c quorate -n "__fish_quorate_using_subcommand user; and not __fish_seen_subcommand_from add delete get list passwd grant-role revoke-role" -f -a "list" -d 'List all users'
complete -c quorate -n "__fish_quorate_using_subcommand user; and not __fish_seen_subcommand_from add delete get list passwd grant-role revoke-role" -f -a "passwd" -d 'Change a user\'s password'
complete -c quorate -n "__fish_quorate_using_subcommand user; and not __fish_seen_subcommand_from add delete get list passwd grant-role revoke-role" -f -a "grant-role" -d 'Grant a role to a user'
complete -c quorate -n "__fish_quorate_using_subcommand user; and not __fish_seen_subcommand_from add delete get list passwd grant-role revoke-role" -f -a "revoke-role" -d 'Revoke a role from a user'
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from add" -l interactive -d 'Ask for the password at the terminal; otherwise it is read from standard input' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from add" -l new-user-password -d 'Password of the new user' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from add" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from add" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from add" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from add" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from add" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from add" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from add" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from add" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from add" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from add" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from add" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from add" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from add" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from add" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from add" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from add" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from add" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from add" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from add" -l no-password -d 'Add a user without password, authenticated only by a certificate'
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from add" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from add" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from add" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from add" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from delete" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from delete" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from delete" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from delete" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from delete" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from delete" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from delete" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from delete" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from delete" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from delete" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from delete" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from delete" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from delete" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from delete" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from delete" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from delete" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from delete" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from delete" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from delete" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from delete" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from delete" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from delete" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from get" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from get" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from get" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from get" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from get" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from get" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from get" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from get" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from get" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from get" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from get" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from get" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from get" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from get" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from get" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from get" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from get" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from get" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from get" -l detail -d 'Show what each role grants'
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from get" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from get" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from get" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from get" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from list" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from list" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from list" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from list" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from list" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from list" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from list" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from list" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from list" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from list" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from list" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from list" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from list" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from list" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from list" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from list" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from list" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from list" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from list" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from list" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from list" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from list" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from passwd" -l interactive -d 'Ask for the password at the terminal; otherwise it is read from standard input' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from passwd" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from passwd" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from passwd" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from passwd" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from passwd" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from passwd" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from passwd" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from passwd" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from passwd" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from passwd" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from passwd" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from passwd" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from passwd" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from passwd" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from passwd" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from passwd" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from passwd" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from passwd" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from passwd" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from passwd" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from passwd" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from passwd" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from grant-role" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from grant-role" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from grant-role" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from grant-role" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from grant-role" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from grant-role" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from grant-role" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from grant-role" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from grant-role" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from grant-role" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from grant-role" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from grant-role" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from grant-role" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from grant-role" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from grant-role" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from grant-role" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from grant-role" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from grant-role" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from grant-role" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from grant-role" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from grant-role" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from grant-role" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from revoke-role" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from revoke-role" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from revoke-role" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from revoke-role" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from revoke-role" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from revoke-role" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from revoke-role" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from revoke-role" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from revoke-role" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from revoke-role" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from revoke-role" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from revoke-role" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from revoke-role" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from revoke-role" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from revoke-role" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from revoke-role" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from revoke-role" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from revoke-role" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from revoke-role" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from revoke-role" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from revoke-role" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand user; and __fish_seen_subcommand_from revoke-role" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand role; and not __fish_seen_subcommand_from add delete get list grant-permission revoke-permission" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and not __fish_seen_subcommand_from add delete get list grant-permission revoke-permission" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and not __fish_seen_subcommand_from add delete get list grant-permission revoke-permission" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and not __fish_seen_subcommand_from add delete get list grant-permission revoke-permission" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and not __fish_seen_subcommand_from add delete get list grant-permission revoke-permission" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and not __fish_seen_subcommand_from add delete get list grant-permission revoke-permission" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and not __fish_seen_subcommand_from add delete get list grant-permission revoke-permission" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and not __fish_seen_subcommand_from add delete get list grant-permission revoke-permission" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and not __fish_seen_subcommand_from add delete get list grant-permission revoke-permission" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and not __fish_seen_subcommand_from add delete get list grant-permission revoke-permission" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and not __fish_seen_subcommand_from add delete get list grant-permission revoke-permission" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and not __fish_seen_subcommand_from add delete get list grant-permission revoke-permission" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and not __fish_seen_subcommand_from add delete get list grant-permission revoke-permission" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and not __fish_seen_subcommand_from add delete get list grant-permission revoke-permission" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and not __fish_seen_subcommand_from add delete get list grant-permission revoke-permission" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and not __fish_seen_subcommand_from add delete get list grant-permission revoke-permission" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and not __fish_seen_subcommand_from add delete get list grant-permission revoke-permission" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and not __fish_seen_subcommand_from add delete get list grant-permission revoke-permission" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and not __fish_seen_subcommand_from add delete get list grant-permission revoke-permission" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand role; and not __fish_seen_subcommand_from add delete get list grant-permission revoke-permission" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand role; and not __fish_seen_subcommand_from add delete get list grant-permission revoke-permission" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand role; and not __fish_seen_subcommand_from add delete get list grant-permission revoke-permission" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand role; and not __fish_seen_subcommand_from add delete get list grant-permission revoke-permission" -f -a "add" -d 'Add a role'
complete -c quorate -n "__fish_quorate_using_subcommand role; and not __fish_seen_subcommand_from add delete get list grant-permission revoke-permission" -f -a "delete" -d 'Delete a role'
complete -c quorate -n "__fish_quorate_using_subcommand role; and not __fish_seen_subcommand_from add delete get list grant-permission revoke-permission" -f -a "get" -d 'Show what a role grants'
complete -c quorate -n "__fish_quorate_using_subcommand role; and not __fish_seen_subcommand_from add delete get list grant-permission revoke-permission" -f -a "list" -d 'List all roles'
complete -c quorate -n "__fish_quorate_using_subcommand role; and not __fish_seen_subcommand_from add delete get list grant-permission revoke-permission" -f -a "grant-permission" -d 'Grant reading or writing of keys to a role'
complete -c quorate -n "__fish_quorate_using_subcommand role; and not __fish_seen_subcommand_from add delete get list grant-permission revoke-permission" -f -a "revoke-permission" -d 'Revoke a permission from a role'
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from add" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from add" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from add" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from add" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from add" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from add" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from add" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from add" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from add" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from add" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from add" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from add" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from add" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from add" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from add" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from add" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from add" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from add" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from add" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from add" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from add" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from add" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from delete" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from delete" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from delete" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from delete" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from delete" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from delete" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from delete" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from delete" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from delete" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from delete" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from delete" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from delete" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from delete" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from delete" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from delete" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from delete" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from delete" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from delete" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from delete" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from delete" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from delete" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from delete" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from get" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from get" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from get" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from get" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from get" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from get" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from get" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from get" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from get" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from get" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from get" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from get" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from get" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from get" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from get" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from get" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from get" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from get" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from get" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from get" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from get" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from get" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from list" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from list" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from list" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from list" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from list" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from list" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from list" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from list" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from list" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from list" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from list" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from list" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from list" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from list" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from list" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from list" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from list" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from list" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from list" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from list" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from list" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from list" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from grant-permission" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from grant-permission" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from grant-permission" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from grant-permission" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from grant-permission" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from grant-permission" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from grant-permission" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from grant-permission" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from grant-permission" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from grant-permission" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from grant-permission" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from grant-permission" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from grant-permission" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from grant-permission" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from grant-permission" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from grant-permission" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from grant-permission" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from grant-permission" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from grant-permission" -l prefix -d 'All keys that begin with the key'
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from grant-permission" -l from-key -d 'All keys that are greater than or equal to the key'
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from grant-permission" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from grant-permission" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from grant-permission" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from grant-permission" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from revoke-permission" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from revoke-permission" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from revoke-permission" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from revoke-permission" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from revoke-permission" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from revoke-permission" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from revoke-permission" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from revoke-permission" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from revoke-permission" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from revoke-permission" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from revoke-permission" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from revoke-permission" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from revoke-permission" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from revoke-permission" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from revoke-permission" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from revoke-permission" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from revoke-permission" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from revoke-permission" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from revoke-permission" -l prefix -d 'All keys that begin with the key'
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from revoke-permission" -l from-key -d 'All keys that are greater than or equal to the key'
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from revoke-permission" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from revoke-permission" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from revoke-permission" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand role; and __fish_seen_subcommand_from revoke-permission" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand lock" -l ttl -d 'Time to live of the lock\'s lease, in seconds' -r
complete -c quorate -n "__fish_quorate_using_subcommand lock" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand lock" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand lock" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand lock" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand lock" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand lock" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand lock" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand lock" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand lock" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand lock" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand lock" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand lock" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand lock" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand lock" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand lock" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand lock" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand lock" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand lock" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand lock" -l fenced -d 'Provide a fencing token and a compare for guarded writes'
complete -c quorate -n "__fish_quorate_using_subcommand lock" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand lock" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand lock" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand lock" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand elect" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand elect" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand elect" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand elect" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand elect" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand elect" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand elect" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand elect" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand elect" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand elect" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand elect" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand elect" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand elect" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand elect" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand elect" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand elect" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand elect" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand elect" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand elect" -s l -l listen -d 'Print the leader instead of campaigning'
complete -c quorate -n "__fish_quorate_using_subcommand elect" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand elect" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand elect" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand elect" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand check; and not __fish_seen_subcommand_from perf datascale" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and not __fish_seen_subcommand_from perf datascale" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and not __fish_seen_subcommand_from perf datascale" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and not __fish_seen_subcommand_from perf datascale" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and not __fish_seen_subcommand_from perf datascale" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and not __fish_seen_subcommand_from perf datascale" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and not __fish_seen_subcommand_from perf datascale" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and not __fish_seen_subcommand_from perf datascale" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and not __fish_seen_subcommand_from perf datascale" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and not __fish_seen_subcommand_from perf datascale" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and not __fish_seen_subcommand_from perf datascale" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and not __fish_seen_subcommand_from perf datascale" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and not __fish_seen_subcommand_from perf datascale" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and not __fish_seen_subcommand_from perf datascale" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and not __fish_seen_subcommand_from perf datascale" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and not __fish_seen_subcommand_from perf datascale" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and not __fish_seen_subcommand_from perf datascale" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and not __fish_seen_subcommand_from perf datascale" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and not __fish_seen_subcommand_from perf datascale" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand check; and not __fish_seen_subcommand_from perf datascale" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand check; and not __fish_seen_subcommand_from perf datascale" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand check; and not __fish_seen_subcommand_from perf datascale" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand check; and not __fish_seen_subcommand_from perf datascale" -f -a "perf" -d 'Check that the cluster sustains a rate of writes for a minute'
complete -c quorate -n "__fish_quorate_using_subcommand check; and not __fish_seen_subcommand_from perf datascale" -f -a "datascale" -d 'Check how much memory the first endpoint needs for a number of keys'
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from perf" -l load -d 'Writes per second: s (150), m (1000), l (8000) or xl (15000)' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from perf" -l prefix -d 'Prefix for the keys; it must have no keys, and is deleted afterwards' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from perf" -l duration -d 'Write for this long instead of a minute' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from perf" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from perf" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from perf" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from perf" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from perf" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from perf" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from perf" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from perf" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from perf" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from perf" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from perf" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from perf" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from perf" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from perf" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from perf" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from perf" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from perf" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from perf" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from perf" -l auto-compact -d 'Afterwards compact the history of the whole store'
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from perf" -l auto-defrag -d 'Afterwards defragment the members at the endpoints'
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from perf" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from perf" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from perf" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from perf" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from datascale" -l load -d 'Keys to write: s (10000), m (100000), l (1000000) or xl (3000000)' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from datascale" -l prefix -d 'Prefix for the keys; it must have no keys, and is deleted afterwards' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from datascale" -l total -d 'Write this many keys instead' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from datascale" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from datascale" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from datascale" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from datascale" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from datascale" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from datascale" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from datascale" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from datascale" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from datascale" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from datascale" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from datascale" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from datascale" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from datascale" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from datascale" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from datascale" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from datascale" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from datascale" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from datascale" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from datascale" -l auto-compact -d 'Afterwards compact the history of the whole store'
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from datascale" -l auto-defrag -d 'Afterwards defragment the members at the endpoints'
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from datascale" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from datascale" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from datascale" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand check; and __fish_seen_subcommand_from datascale" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand version" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand version" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand version" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand version" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand version" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand version" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand version" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand version" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand version" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand version" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand version" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand version" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand version" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand version" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand version" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand version" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand version" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand version" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand version" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand version" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand version" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand version" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand options" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand options" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand options" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand options" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand options" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand options" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand options" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand options" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand options" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand options" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand options" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand options" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand options" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand options" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand options" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand options" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand options" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand options" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand options" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand options" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand options" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand options" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand completion" -l endpoints -d 'Addresses of the members, separated by commas; the next one is tried when one does not answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand completion" -s w -l write-out -d 'Set the output format: fields, json, protobuf, simple or table' -r
complete -c quorate -n "__fish_quorate_using_subcommand completion" -l dial-timeout -d 'Timeout for establishing a connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand completion" -l command-timeout -d 'Timeout for a command, including the time to connect' -r
complete -c quorate -n "__fish_quorate_using_subcommand completion" -l keepalive-time -d 'Time between keep-alive pings on a busy connection, at least 10s' -r
complete -c quorate -n "__fish_quorate_using_subcommand completion" -l keepalive-timeout -d 'Time to wait for the answer to a keep-alive ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand completion" -l max-request-bytes -d 'Largest request to send, in bytes; 0 means 2 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand completion" -l max-recv-bytes -d 'Largest response to accept, in bytes; 0 means 2 GiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand completion" -l insecure-transport -d 'Connect without TLS' -r
complete -c quorate -n "__fish_quorate_using_subcommand completion" -l insecure-discovery -d 'Accept insecure records when discovering endpoints by DNS' -r
complete -c quorate -n "__fish_quorate_using_subcommand completion" -l cert -d 'Certificate file that identifies this client' -r
complete -c quorate -n "__fish_quorate_using_subcommand completion" -l key -d 'Key file of the certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand completion" -l cacert -d 'CA bundle that verifies the server\'s certificate' -r
complete -c quorate -n "__fish_quorate_using_subcommand completion" -l auth-jwt-token -d 'JSON web token to authenticate with' -r
complete -c quorate -n "__fish_quorate_using_subcommand completion" -l user -d 'User to authenticate as, with or without the password: name[:password]' -r
complete -c quorate -n "__fish_quorate_using_subcommand completion" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand completion" -s d -l discovery-srv -d 'Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand completion" -l discovery-srv-name -d 'Service name to ask DNS for' -r
complete -c quorate -n "__fish_quorate_using_subcommand completion" -l hex -d 'Print byte strings in hexadecimal'
complete -c quorate -n "__fish_quorate_using_subcommand completion" -l debug -d 'Log the client\'s actions to stderr'
complete -c quorate -n "__fish_quorate_using_subcommand completion" -l insecure-skip-tls-verify -d 'Do not verify the server\'s certificate'
complete -c quorate -n "__fish_quorate_using_subcommand completion" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l name -d 'Set the name of this member, as in --initial-cluster' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l data-dir -d 'Set the directory of all data; ${name}.etcd when not given' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l wal-dir -d 'Keep the raft log in this directory instead of the data directory' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l snapshot-count -d 'Set the number of applied entries after which the log may be cut (no effect here)' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l heartbeat-interval -d 'Set the milliseconds between two heartbeats of the leader' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l election-timeout -d 'Set the milliseconds without a leader before an election' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l initial-election-tick-advance -d 'Shorten the first election\'s wait after a start' -r -f -a "true\t''
false\t''"
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l listen-peer-urls -d 'Listen on these URLs for other members' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l listen-client-urls -d 'Listen on these URLs for clients' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l listen-client-http-urls -d 'Listen on these URLs for HTTP clients; --listen-client-urls then serves only gRPC' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l max-snapshots -d 'Limit the snapshot files kept (deprecated) (no effect here)' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l max-wals -d 'Limit the log files kept (no effect here)' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l memory-mlock -d 'Lock the server\'s memory (no effect here)' -r -f -a "true\t''
false\t''"
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l quota-backend-bytes -d 'Refuse writes when the database is this many bytes long; 0 means 2 GiB, negative no limit' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l backend-bbolt-freelist-type -d 'Choose bbolt\'s free list (no effect here)' -r -f -a "array\t''
map\t''"
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l backend-batch-interval -d 'Limit the age of an uncommitted batch (no effect here)' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l backend-batch-limit -d 'Limit the size of an uncommitted batch (no effect here)' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l max-txn-ops -d 'Limit the operations in each list of a transaction' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l max-request-bytes -d 'Limit the bytes of a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l max-concurrent-streams -d 'Limit the concurrent streams of a client\'s connection' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l max-unread-bytes -d 'Limit the bytes of responses that clients have not read; 0 means a quarter of the memory, at most 512 MiB' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l grpc-keepalive-min-time -d 'Set the shortest time that a client should leave between pings (no effect here)' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l grpc-keepalive-interval -d 'Ping a client after this time of silence; 0 means never' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l grpc-keepalive-timeout -d 'Close a connection when a ping is not answered within this time' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l socket-reuse-port -d 'Set SO_REUSEPORT on listeners' -r -f -a "true\t''
false\t''"
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l socket-reuse-address -d 'Set SO_REUSEADDR on listeners (no effect here)' -r -f -a "true\t''
false\t''"
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l enable-grpc-gateway -d 'Serve the JSON API under /v3/' -r -f -a "true\t''
false\t''"
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l enable-v2 -d 'Serve the HTTP keys API under /v2/' -r -f -a "true\t''
false\t''"
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l raft-read-timeout -d 'Set the read timeout of peer connections (no effect here)' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l raft-write-timeout -d 'Set the write timeout of peer connections (no effect here)' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l feature-gates -d 'Turn features on or off, as a list of NAME=true or NAME=false' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l config-file -d 'Read the configuration from this file; other flags are then ignored' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l version -d 'Print the version and exit' -r -f -a "true\t''
false\t''"
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l initial-advertise-peer-urls -d 'Advertise these URLs to the other members' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l initial-cluster -d 'Name the members of the new cluster as a list of NAME=URL; by default only this member' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l initial-cluster-state -d 'Begin a new cluster or join an existing one' -r -f -a "new\t''
existing\t''"
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l initial-cluster-token -d 'Set a token that distinguishes this cluster from others with the same members' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l advertise-client-urls -d 'Advertise these URLs to clients' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l discovery-token -d 'Find the members in a discovery service by this token' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l discovery-endpoints -d 'Find the members at these discovery endpoints' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l discovery-dial-timeout -d 'Limit the wait for a connection to the discovery service' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l discovery-request-timeout -d 'Limit the wait for the discovery service\'s answer' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l discovery-keepalive-time -d 'Ping the discovery service this often' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l discovery-keepalive-timeout -d 'Limit the wait for the discovery service\'s ping' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l discovery-insecure-transport -d 'Connect to the discovery service without TLS' -r -f -a "true\t''
false\t''"
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l discovery-insecure-skip-tls-verify -d 'Trust any certificate of the discovery service' -r -f -a "true\t''
false\t''"
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l discovery-cert -d 'Present this certificate to the discovery service' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l discovery-key -d 'Use this key for --discovery-cert' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l discovery-cacert -d 'Trust this authority for the discovery service' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l discovery-user -d 'Log in to the discovery service as this user' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l discovery-password -d 'Log in to the discovery service with this password' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l discovery-fallback -d 'Choose what to do when discovery fails (refused)' -r -f -a "exit\t''
proxy\t''"
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l discovery-srv -d 'Find the members by the DNS SRV records of this domain; QUORATE_RESOLVER=ADDRESS:PORT in the environment names the server to ask' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l discovery-srv-name -d 'Add this suffix to the name of the SRV service' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l strict-reconfig-check -d 'Refuse changes of membership that endanger the quorum' -r -f -a "true\t''
false\t''"
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l pre-vote -d 'Run a pre-vote before each election' -r -f -a "true\t''
false\t''"
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l auto-compaction-retention -d 'Keep this much history: hours, a duration, or revisions; 0 means all' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l auto-compaction-mode -d 'Measure the history kept in time or revisions' -r -f -a "periodic\t''
revision\t''"
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l v2-deprecation -d 'Choose what to do with data of the v2 API (deprecated) (no effect here)' -r -f -a "write-only\t''
write-only-skip-check\t''
write-only-drop-data\t''
gone\t''"
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l cert-file -d 'Present this certificate to clients' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l key-file -d 'Use this key for --cert-file' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l client-cert-file -d 'Present this certificate where the server itself is a client (no effect here)' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l client-key-file -d 'Use this key for --client-cert-file (no effect here)' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l client-cert-auth -d 'Require client certificates' -r -f -a "true\t''
false\t''"
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l client-crl-file -d 'Refuse the clients\' certificates that this list revokes' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l client-cert-allowed-cn -d 'Allow only these common names in clients\' certificates' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l client-cert-allowed-hostname -d 'Allow only these host names in clients\' certificates' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l trusted-ca-file -d 'Trust this authority for clients\' certificates' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l auto-tls -d 'Serve clients over TLS with a self-signed certificate' -r -f -a "true\t''
false\t''"
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l peer-cert-file -d 'Present this certificate to other members' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l peer-key-file -d 'Use this key for --peer-cert-file' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l peer-client-cert-file -d 'Present this certificate when connecting to a member' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l peer-client-key-file -d 'Use this key for --peer-client-cert-file' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l peer-client-cert-auth -d 'Require certificates of other members' -r -f -a "true\t''
false\t''"
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l peer-trusted-ca-file -d 'Trust this authority for members\' certificates' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l peer-auto-tls -d 'Serve members over TLS with a self-signed certificate' -r -f -a "true\t''
false\t''"
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l peer-cert-allowed-cn -d 'Allow only these common names in members\' certificates' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l peer-cert-allowed-hostname -d 'Allow only these host names in members\' certificates' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l peer-skip-client-san-verification -d 'Skip the check of names in members\' certificates' -r -f -a "true\t''
false\t''"
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l peer-crl-file -d 'Refuse the members\' certificates that this list revokes' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l self-signed-cert-validity -d 'Set the years that a self-signed certificate is valid' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l cipher-suites -d 'Allow only these TLS cipher suites' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l cors -d 'Allow scripts of these web origins; empty or * means all' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l host-whitelist -d 'Allow plain HTTP requests for these host names; empty or * means all' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l tls-min-version -d 'Set the lowest TLS version' -r -f -a "TLS1.2\t''
TLS1.3\t''"
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l tls-max-version -d 'Set the highest TLS version' -r -f -a "TLS1.2\t''
TLS1.3\t''"
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l auth-token -d 'Choose the tokens of users: simple, or jwt,sign-method=RS256,pub-key=FILE,priv-key=FILE,ttl=10m' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l bcrypt-cost -d 'Set the cost of checking a password, from 4 to 31' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l auth-token-ttl -d 'Set the seconds for which an unused simple token stays valid at least' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l audit-log -d 'Write each change with its user, address, keys, revision and result to this file, or to stderr' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l enable-pprof -d 'Serve profiles under /debug/pprof/ (no effect here)' -r -f -a "true\t''
false\t''"
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l metrics -d 'Choose how much is measured; extensive adds gRPC latencies' -r -f -a "basic\t''
extensive\t''"
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l listen-metrics-urls -d 'Listen on these URLs too for /metrics, /health, /livez and /readyz' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l logger -d 'Choose the logger; accepted for compatibility with etcd' -r -f -a "zap\t''"
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l log-outputs -d 'Write logs to default (stderr), stderr, stdout or files, also to several' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l log-level -d 'Leave out log lines below this level' -r -f -a "debug\t''
info\t''
warn\t''
error\t''
panic\t''
fatal\t''"
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l log-format -d 'Choose the form of log lines; without this flag, `quorate serve` writes plain text to a terminal' -r -f -a "json\t''
console\t''"
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l enable-log-rotation -d 'Begin a new log file when one is full; needs one file in --log-outputs' -r -f -a "true\t''
false\t''"
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l log-rotation-config-json -d 'Set the megabytes, days and number of rotated log files; 0 means no limit' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l warning-unary-request-duration -d 'Log requests that take longer' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l warning-apply-duration -d 'Log requests that take longer to apply' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l enable-distributed-tracing -d 'Send traces to a collector' -r -f -a "true\t''
false\t''"
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l distributed-tracing-address -d 'Send traces to this address' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l distributed-tracing-service-name -d 'Send traces under this service name' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l distributed-tracing-instance-id -d 'Send traces under this instance id' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l distributed-tracing-sampling-rate -d 'Send this many traces of a million requests' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l corrupt-check-time -d 'Compare the members\' data this often; 0 means never (not built yet)' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l compact-hash-check-time -d 'Compare the hashes of compactions this often (no effect here)' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l compaction-batch-limit -d 'Limit the revisions that one step of a compaction removes; 0 means 1000 (no effect here)' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l compaction-sleep-interval -d 'Pause between two steps of a compaction; 0 means 10ms (no effect here)' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l watch-progress-notify-interval -d 'Notify idle watchers of progress this often; 0 means 10m, the minimum is 100ms' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l bootstrap-defrag-threshold-megabytes -d 'Defragment at the start if that frees at least this many megabytes; 0 means never (no effect here)' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l max-learners -d 'Limit the learners of the cluster' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l downgrade-check-time -d 'Check this often whether a downgrade is complete (no effect here)' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l snapshot-catchup-entries -d 'Keep this many log entries for members that lag' -r
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l force-new-cluster -d 'Remove all other members and continue alone; quorate recover is safer' -r -f -a "true\t''
false\t''"
complete -c quorate -n "__fish_quorate_using_subcommand serve" -l unsafe-no-fsync -d 'Answer before data is on disk (refused)' -r -f -a "true\t''
false\t''"
complete -c quorate -n "__fish_quorate_using_subcommand serve" -s h -l help -d 'Print help'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -l endpoints -d 'Servers to send to; connections are spread over them in turn' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -l auto-sync-interval -d 'If above 0, send to all voting members; the member list is read once, before the run' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -l connections -l conns -d 'Connections to open; client N uses connection N modulo this' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -l clients -d 'Clients, each with one request in flight' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -l total -d 'Requests to send, by default 10000 (watch, watch-latency: 1000; mvcc: 100) unless --duration is given' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -l duration -d 'Send for this long, such as 10s or 1m30s' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -l rate -d 'Requests per second, with latency measured from the scheduled time; 0 means as fast as the server answers' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -l arrivals -d 'How requests are spread at a rate; by default even, and limited under the name benchmark' -r -f -a "even\t'Open loop with equal intervals'
poisson\t'Open loop with random intervals, as from many independent clients'
limited\t'Closed loop that stays below the rate; latency counts from when a request is sent'"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -l timeout -d 'Timeout for a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -l dial-timeout -d 'Timeout for establishing a connection; 0 means that of a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -l cacert -d 'CA bundle that verifies the servers\' certificates, instead of the system\'s CAs' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -l cert -d 'Certificate file that identifies this client' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -l key -d 'Use this key for the certificate' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -l user -d 'User to log in as: name[:password]; a missing password is asked for' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -s o -l output -d 'Format of the results; by default text, and benchmark under that name' -r -f -a "text\t''
json\t''
csv\t''
html\t''
benchmark\t''"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -l report -d 'Also write an HTML report with plots to this file' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -l seed -d 'Seed for random keys and values' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -l server-pid -d 'Read processor time and memory from these local processes, instead of /metrics of the endpoints' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -l vs -d 'Compare with these endpoints in alternating rounds; for suite, the command that starts the other server' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -l vs-pid -d 'Processes of the servers to compare with' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -l rounds -d 'Rounds on each side of a comparison' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -l pause -d 'Pause between rounds, so that background work of one server does not slow the other' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -l target-leader -d 'Send only to the endpoint that is the leader'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -l insecure-skip-tls-verify -d 'Trust any certificate of a server'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -l sample -d 'Print a line for each second, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -l precise -d 'Print all digits, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -l report-perfdash -d 'Also write percentiles for perfdash to $ARTIFACTS or ./_artifacts'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -f -a "put" -d 'Put one key in each request'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -f -a "load" -d 'Fill the store: put each of --total different keys once, in random order'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -f -a "range" -d 'Get one range in each request, or without KEY one key of the key space'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -f -a "txn" -d 'Put several keys in each transaction'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -f -a "txn-put" -d 'Put several keys in each transaction'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -f -a "txn-mixed" -d 'Mix transactions that read a range with transactions that put a key'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -f -a "stm" -d 'Read and write keys in software transactions, which are repeated after a conflict'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -f -a "watch" -d 'Put to watched keys and count the received events'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -f -a "watch-get" -d 'Get a key repeatedly while watchers catch up with past events'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -f -a "watch-latency" -d 'Measure the time from the response of a put to its events'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -f -a "lease" -d 'Keep a lease of each client alive, or grant leases'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -f -a "lease-keepalive" -d 'Keep a lease of each client alive, or grant leases'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -f -a "login" -d 'Log in repeatedly as --user'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -f -a "kubernetes" -d 'Act as the API servers of a Kubernetes cluster: node leases, pod churn, lists and watches'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -f -a "k8s" -d 'Act as the API servers of a Kubernetes cluster: node leases, pod churn, lists and watches'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -f -a "mvcc" -d 'Measure the storage engine without a server, in a temporary directory below the current one'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and not __fish_seen_subcommand_from put load range txn txn-put txn-mixed stm watch watch-get watch-latency lease lease-keepalive login kubernetes k8s mvcc suite" -f -a "suite" -d 'Start Quorate and the server of --vs COMMAND, and compare them under a table of loads'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l key-space-size -d 'Number of distinct keys' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l sequential-keys -d 'Use the keys in sequence, not at random' -r -f -a "true\t''
false\t''"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l key-size -d 'Size of each key in bytes' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l val-size -d 'Size of each value in bytes' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l compact-interval -d 'Compact the history of the whole store at this interval; 0 means never' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l compact-index-delta -d 'Revisions that a compaction keeps' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l endpoints -d 'Servers to send to; connections are spread over them in turn' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l auto-sync-interval -d 'If above 0, send to all voting members; the member list is read once, before the run' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l connections -l conns -d 'Connections to open; client N uses connection N modulo this' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l clients -d 'Clients, each with one request in flight' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l total -d 'Requests to send, by default 10000 (watch, watch-latency: 1000; mvcc: 100) unless --duration is given' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l duration -d 'Send for this long, such as 10s or 1m30s' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l rate -d 'Requests per second, with latency measured from the scheduled time; 0 means as fast as the server answers' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l arrivals -d 'How requests are spread at a rate; by default even, and limited under the name benchmark' -r -f -a "even\t'Open loop with equal intervals'
poisson\t'Open loop with random intervals, as from many independent clients'
limited\t'Closed loop that stays below the rate; latency counts from when a request is sent'"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l timeout -d 'Timeout for a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l dial-timeout -d 'Timeout for establishing a connection; 0 means that of a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l cacert -d 'CA bundle that verifies the servers\' certificates, instead of the system\'s CAs' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l cert -d 'Certificate file that identifies this client' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l key -d 'Use this key for the certificate' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l user -d 'User to log in as: name[:password]; a missing password is asked for' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -s o -l output -d 'Format of the results; by default text, and benchmark under that name' -r -f -a "text\t''
json\t''
csv\t''
html\t''
benchmark\t''"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l report -d 'Also write an HTML report with plots to this file' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l seed -d 'Seed for random keys and values' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l server-pid -d 'Read processor time and memory from these local processes, instead of /metrics of the endpoints' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l vs -d 'Compare with these endpoints in alternating rounds; for suite, the command that starts the other server' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l vs-pid -d 'Processes of the servers to compare with' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l rounds -d 'Rounds on each side of a comparison' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l pause -d 'Pause between rounds, so that background work of one server does not slow the other' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l check-hashkv -d 'Afterwards measure how long the first endpoint takes to hash its keys'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l target-leader -d 'Send only to the endpoint that is the leader'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l insecure-skip-tls-verify -d 'Trust any certificate of a server'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l sample -d 'Print a line for each second, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l precise -d 'Print all digits, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -l report-perfdash -d 'Also write percentiles for perfdash to $ARTIFACTS or ./_artifacts'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from put" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from load" -l key-size -d 'Size of each key in bytes' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from load" -l val-size -d 'Size of each value in bytes' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from load" -l endpoints -d 'Servers to send to; connections are spread over them in turn' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from load" -l auto-sync-interval -d 'If above 0, send to all voting members; the member list is read once, before the run' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from load" -l connections -l conns -d 'Connections to open; client N uses connection N modulo this' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from load" -l clients -d 'Clients, each with one request in flight' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from load" -l total -d 'Requests to send, by default 10000 (watch, watch-latency: 1000; mvcc: 100) unless --duration is given' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from load" -l duration -d 'Send for this long, such as 10s or 1m30s' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from load" -l rate -d 'Requests per second, with latency measured from the scheduled time; 0 means as fast as the server answers' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from load" -l arrivals -d 'How requests are spread at a rate; by default even, and limited under the name benchmark' -r -f -a "even\t'Open loop with equal intervals'
poisson\t'Open loop with random intervals, as from many independent clients'
limited\t'Closed loop that stays below the rate; latency counts from when a request is sent'"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from load" -l timeout -d 'Timeout for a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from load" -l dial-timeout -d 'Timeout for establishing a connection; 0 means that of a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from load" -l cacert -d 'CA bundle that verifies the servers\' certificates, instead of the system\'s CAs' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from load" -l cert -d 'Certificate file that identifies this client' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from load" -l key -d 'Use this key for the certificate' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from load" -l user -d 'User to log in as: name[:password]; a missing password is asked for' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from load" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from load" -s o -l output -d 'Format of the results; by default text, and benchmark under that name' -r -f -a "text\t''
json\t''
csv\t''
html\t''
benchmark\t''"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from load" -l report -d 'Also write an HTML report with plots to this file' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from load" -l seed -d 'Seed for random keys and values' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from load" -l server-pid -d 'Read processor time and memory from these local processes, instead of /metrics of the endpoints' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from load" -l vs -d 'Compare with these endpoints in alternating rounds; for suite, the command that starts the other server' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from load" -l vs-pid -d 'Processes of the servers to compare with' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from load" -l rounds -d 'Rounds on each side of a comparison' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from load" -l pause -d 'Pause between rounds, so that background work of one server does not slow the other' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from load" -l target-leader -d 'Send only to the endpoint that is the leader'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from load" -l insecure-skip-tls-verify -d 'Trust any certificate of a server'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from load" -l sample -d 'Print a line for each second, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from load" -l precise -d 'Print all digits, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from load" -l report-perfdash -d 'Also write percentiles for perfdash to $ARTIFACTS or ./_artifacts'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from load" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l consistency -d 'Read linearizable (l) or serializable (s)' -r -f -a "l\t'Linearizable: a read sees all acknowledged writes'
s\t'Serializable: the member answers from its local data, which may be stale'"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l limit -d 'Get this many keys at most, 0 for all' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l count-only -d 'Get the number of keys only' -r -f -a "true\t''
false\t''"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l keys-only -d 'Get keys without their values' -r -f -a "true\t''
false\t''"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l key-size -d 'Size of each key of the key space in bytes' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l key-space-size -d 'Number of distinct keys' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l sequential-keys -d 'Use the keys in sequence, not at random' -r -f -a "true\t''
false\t''"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l endpoints -d 'Servers to send to; connections are spread over them in turn' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l auto-sync-interval -d 'If above 0, send to all voting members; the member list is read once, before the run' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l connections -l conns -d 'Connections to open; client N uses connection N modulo this' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l clients -d 'Clients, each with one request in flight' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l total -d 'Requests to send, by default 10000 (watch, watch-latency: 1000; mvcc: 100) unless --duration is given' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l duration -d 'Send for this long, such as 10s or 1m30s' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l rate -d 'Requests per second, with latency measured from the scheduled time; 0 means as fast as the server answers' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l arrivals -d 'How requests are spread at a rate; by default even, and limited under the name benchmark' -r -f -a "even\t'Open loop with equal intervals'
poisson\t'Open loop with random intervals, as from many independent clients'
limited\t'Closed loop that stays below the rate; latency counts from when a request is sent'"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l timeout -d 'Timeout for a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l dial-timeout -d 'Timeout for establishing a connection; 0 means that of a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l cacert -d 'CA bundle that verifies the servers\' certificates, instead of the system\'s CAs' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l cert -d 'Certificate file that identifies this client' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l key -d 'Use this key for the certificate' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l user -d 'User to log in as: name[:password]; a missing password is asked for' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -s o -l output -d 'Format of the results; by default text, and benchmark under that name' -r -f -a "text\t''
json\t''
csv\t''
html\t''
benchmark\t''"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l report -d 'Also write an HTML report with plots to this file' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l seed -d 'Seed for random keys and values' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l server-pid -d 'Read processor time and memory from these local processes, instead of /metrics of the endpoints' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l vs -d 'Compare with these endpoints in alternating rounds; for suite, the command that starts the other server' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l vs-pid -d 'Processes of the servers to compare with' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l rounds -d 'Rounds on each side of a comparison' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l pause -d 'Pause between rounds, so that background work of one server does not slow the other' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l prefix -d 'Get all keys that begin with KEY'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l paginate -d 'Get the range in pages of 10000 keys, all at the same revision'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l stream -d 'Get the range as a stream (etcd 3.7 and later)'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l target-leader -d 'Send only to the endpoint that is the leader'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l insecure-skip-tls-verify -d 'Trust any certificate of a server'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l sample -d 'Print a line for each second, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l precise -d 'Print all digits, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -l report-perfdash -d 'Also write percentiles for perfdash to $ARTIFACTS or ./_artifacts'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from range" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -l txn-ops -d 'Puts in each transaction; their keys follow each other in the key space' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -l key-space-size -d 'Number of distinct keys' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -l sequential-keys -d 'Use the keys in sequence, not at random' -r -f -a "true\t''
false\t''"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -l key-size -d 'Size of each key in bytes' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -l val-size -d 'Size of each value in bytes' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -l endpoints -d 'Servers to send to; connections are spread over them in turn' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -l auto-sync-interval -d 'If above 0, send to all voting members; the member list is read once, before the run' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -l connections -l conns -d 'Connections to open; client N uses connection N modulo this' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -l clients -d 'Clients, each with one request in flight' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -l total -d 'Requests to send, by default 10000 (watch, watch-latency: 1000; mvcc: 100) unless --duration is given' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -l duration -d 'Send for this long, such as 10s or 1m30s' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -l rate -d 'Requests per second, with latency measured from the scheduled time; 0 means as fast as the server answers' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -l arrivals -d 'How requests are spread at a rate; by default even, and limited under the name benchmark' -r -f -a "even\t'Open loop with equal intervals'
poisson\t'Open loop with random intervals, as from many independent clients'
limited\t'Closed loop that stays below the rate; latency counts from when a request is sent'"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -l timeout -d 'Timeout for a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -l dial-timeout -d 'Timeout for establishing a connection; 0 means that of a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -l cacert -d 'CA bundle that verifies the servers\' certificates, instead of the system\'s CAs' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -l cert -d 'Certificate file that identifies this client' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -l key -d 'Use this key for the certificate' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -l user -d 'User to log in as: name[:password]; a missing password is asked for' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -s o -l output -d 'Format of the results; by default text, and benchmark under that name' -r -f -a "text\t''
json\t''
csv\t''
html\t''
benchmark\t''"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -l report -d 'Also write an HTML report with plots to this file' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -l seed -d 'Seed for random keys and values' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -l server-pid -d 'Read processor time and memory from these local processes, instead of /metrics of the endpoints' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -l vs -d 'Compare with these endpoints in alternating rounds; for suite, the command that starts the other server' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -l vs-pid -d 'Processes of the servers to compare with' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -l rounds -d 'Rounds on each side of a comparison' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -l pause -d 'Pause between rounds, so that background work of one server does not slow the other' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -l target-leader -d 'Send only to the endpoint that is the leader'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -l insecure-skip-tls-verify -d 'Trust any certificate of a server'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -l sample -d 'Print a line for each second, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -l precise -d 'Print all digits, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -l report-perfdash -d 'Also write percentiles for perfdash to $ARTIFACTS or ./_artifacts'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -l txn-ops -d 'Puts in each transaction; their keys follow each other in the key space' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -l key-space-size -d 'Number of distinct keys' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -l sequential-keys -d 'Use the keys in sequence, not at random' -r -f -a "true\t''
false\t''"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -l key-size -d 'Size of each key in bytes' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -l val-size -d 'Size of each value in bytes' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -l endpoints -d 'Servers to send to; connections are spread over them in turn' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -l auto-sync-interval -d 'If above 0, send to all voting members; the member list is read once, before the run' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -l connections -l conns -d 'Connections to open; client N uses connection N modulo this' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -l clients -d 'Clients, each with one request in flight' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -l total -d 'Requests to send, by default 10000 (watch, watch-latency: 1000; mvcc: 100) unless --duration is given' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -l duration -d 'Send for this long, such as 10s or 1m30s' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -l rate -d 'Requests per second, with latency measured from the scheduled time; 0 means as fast as the server answers' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -l arrivals -d 'How requests are spread at a rate; by default even, and limited under the name benchmark' -r -f -a "even\t'Open loop with equal intervals'
poisson\t'Open loop with random intervals, as from many independent clients'
limited\t'Closed loop that stays below the rate; latency counts from when a request is sent'"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -l timeout -d 'Timeout for a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -l dial-timeout -d 'Timeout for establishing a connection; 0 means that of a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -l cacert -d 'CA bundle that verifies the servers\' certificates, instead of the system\'s CAs' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -l cert -d 'Certificate file that identifies this client' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -l key -d 'Use this key for the certificate' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -l user -d 'User to log in as: name[:password]; a missing password is asked for' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -s o -l output -d 'Format of the results; by default text, and benchmark under that name' -r -f -a "text\t''
json\t''
csv\t''
html\t''
benchmark\t''"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -l report -d 'Also write an HTML report with plots to this file' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -l seed -d 'Seed for random keys and values' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -l server-pid -d 'Read processor time and memory from these local processes, instead of /metrics of the endpoints' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -l vs -d 'Compare with these endpoints in alternating rounds; for suite, the command that starts the other server' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -l vs-pid -d 'Processes of the servers to compare with' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -l rounds -d 'Rounds on each side of a comparison' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -l pause -d 'Pause between rounds, so that background work of one server does not slow the other' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -l target-leader -d 'Send only to the endpoint that is the leader'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -l insecure-skip-tls-verify -d 'Trust any certificate of a server'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -l sample -d 'Print a line for each second, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -l precise -d 'Print all digits, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -l report-perfdash -d 'Also write percentiles for perfdash to $ARTIFACTS or ./_artifacts'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-put" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l rw-ratio -d 'Reads for each write' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l end-key -d 'End of the range to read; without effect under the name benchmark, as in etcd' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l limit -d 'Read this many keys at most, 0 for all' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l consistency -d 'Read linearizable (l) or serializable (s)' -r -f -a "l\t'Linearizable: a read sees all acknowledged writes'
s\t'Serializable: the member answers from its local data, which may be stale'"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l key-space-size -d 'Number of distinct keys' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l key-size -d 'Size of each key in bytes' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l val-size -d 'Size of each value in bytes' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l endpoints -d 'Servers to send to; connections are spread over them in turn' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l auto-sync-interval -d 'If above 0, send to all voting members; the member list is read once, before the run' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l connections -l conns -d 'Connections to open; client N uses connection N modulo this' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l clients -d 'Clients, each with one request in flight' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l total -d 'Requests to send, by default 10000 (watch, watch-latency: 1000; mvcc: 100) unless --duration is given' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l duration -d 'Send for this long, such as 10s or 1m30s' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l rate -d 'Requests per second, with latency measured from the scheduled time; 0 means as fast as the server answers' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l arrivals -d 'How requests are spread at a rate; by default even, and limited under the name benchmark' -r -f -a "even\t'Open loop with equal intervals'
poisson\t'Open loop with random intervals, as from many independent clients'
limited\t'Closed loop that stays below the rate; latency counts from when a request is sent'"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l timeout -d 'Timeout for a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l dial-timeout -d 'Timeout for establishing a connection; 0 means that of a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l cacert -d 'CA bundle that verifies the servers\' certificates, instead of the system\'s CAs' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l cert -d 'Certificate file that identifies this client' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l key -d 'Use this key for the certificate' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l user -d 'User to log in as: name[:password]; a missing password is asked for' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -s o -l output -d 'Format of the results; by default text, and benchmark under that name' -r -f -a "text\t''
json\t''
csv\t''
html\t''
benchmark\t''"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l report -d 'Also write an HTML report with plots to this file' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l seed -d 'Seed for random keys and values' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l server-pid -d 'Read processor time and memory from these local processes, instead of /metrics of the endpoints' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l vs -d 'Compare with these endpoints in alternating rounds; for suite, the command that starts the other server' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l vs-pid -d 'Processes of the servers to compare with' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l rounds -d 'Rounds on each side of a comparison' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l pause -d 'Pause between rounds, so that background work of one server does not slow the other' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l target-leader -d 'Send only to the endpoint that is the leader'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l insecure-skip-tls-verify -d 'Trust any certificate of a server'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l sample -d 'Print a line for each second, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l precise -d 'Print all digits, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -l report-perfdash -d 'Also write percentiles for perfdash to $ARTIFACTS or ./_artifacts'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from txn-mixed" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l isolation -d 'Isolation of the transactions' -r -f -a "c\t'Read committed: nothing is checked'
r\t'Repeatable reads: the keys that were read must be unchanged'
s\t'Serializable: also, all keys are read at one revision'
ss\t'Serializable snapshot: also, the written keys must be unchanged'"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l keys -d 'Number of distinct keys' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l keys-per-txn -d 'Keys that each transaction reads' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l txn-wr-percent -d 'Percentage of those keys that it also writes, rounded down' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l stm-locker -d 'Lock around each transaction' -r -f -a "stm\t'No lock'
lock-client\t'A lock that the client builds from keys and watches'
lock-rpc\t'The server\'s lock service'"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l val-size -d 'Size of each value in bytes' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l endpoints -d 'Servers to send to; connections are spread over them in turn' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l auto-sync-interval -d 'If above 0, send to all voting members; the member list is read once, before the run' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l connections -l conns -d 'Connections to open; client N uses connection N modulo this' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l clients -d 'Clients, each with one request in flight' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l total -d 'Requests to send, by default 10000 (watch, watch-latency: 1000; mvcc: 100) unless --duration is given' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l duration -d 'Send for this long, such as 10s or 1m30s' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l rate -d 'Requests per second, with latency measured from the scheduled time; 0 means as fast as the server answers' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l arrivals -d 'How requests are spread at a rate; by default even, and limited under the name benchmark' -r -f -a "even\t'Open loop with equal intervals'
poisson\t'Open loop with random intervals, as from many independent clients'
limited\t'Closed loop that stays below the rate; latency counts from when a request is sent'"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l timeout -d 'Timeout for a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l dial-timeout -d 'Timeout for establishing a connection; 0 means that of a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l cacert -d 'CA bundle that verifies the servers\' certificates, instead of the system\'s CAs' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l cert -d 'Certificate file that identifies this client' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l key -d 'Use this key for the certificate' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l user -d 'User to log in as: name[:password]; a missing password is asked for' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -s o -l output -d 'Format of the results; by default text, and benchmark under that name' -r -f -a "text\t''
json\t''
csv\t''
html\t''
benchmark\t''"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l report -d 'Also write an HTML report with plots to this file' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l seed -d 'Seed for random keys and values' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l server-pid -d 'Read processor time and memory from these local processes, instead of /metrics of the endpoints' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l vs -d 'Compare with these endpoints in alternating rounds; for suite, the command that starts the other server' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l vs-pid -d 'Processes of the servers to compare with' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l rounds -d 'Rounds on each side of a comparison' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l pause -d 'Pause between rounds, so that background work of one server does not slow the other' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l target-leader -d 'Send only to the endpoint that is the leader'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l insecure-skip-tls-verify -d 'Trust any certificate of a server'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l sample -d 'Print a line for each second, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l precise -d 'Print all digits, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -l report-perfdash -d 'Also write percentiles for perfdash to $ARTIFACTS or ./_artifacts'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from stm" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l streams -d 'Watch streams, spread over the connections' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l watchers-per-stream -l watch-per-stream -d 'Watchers on each stream' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l watched-keys -l watched-key-total -d 'Number of keys to watch' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l key-space-size -d 'Draw the watched keys from this many keys; by default they all differ (1 under the name benchmark)' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l puts -l put-total -d 'Number of puts to the watched keys; an alternative to --total or --duration' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l put-rate -d 'Puts per second; an alternative to --rate' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l key-size -d 'Size of each key in bytes' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l val-size -d 'Size of each value in bytes, 8 or more' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l endpoints -d 'Servers to send to; connections are spread over them in turn' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l auto-sync-interval -d 'If above 0, send to all voting members; the member list is read once, before the run' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l connections -l conns -d 'Connections to open; client N uses connection N modulo this' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l clients -d 'Clients, each with one request in flight' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l total -d 'Requests to send, by default 10000 (watch, watch-latency: 1000; mvcc: 100) unless --duration is given' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l duration -d 'Send for this long, such as 10s or 1m30s' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l rate -d 'Requests per second, with latency measured from the scheduled time; 0 means as fast as the server answers' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l arrivals -d 'How requests are spread at a rate; by default even, and limited under the name benchmark' -r -f -a "even\t'Open loop with equal intervals'
poisson\t'Open loop with random intervals, as from many independent clients'
limited\t'Closed loop that stays below the rate; latency counts from when a request is sent'"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l timeout -d 'Timeout for a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l dial-timeout -d 'Timeout for establishing a connection; 0 means that of a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l cacert -d 'CA bundle that verifies the servers\' certificates, instead of the system\'s CAs' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l cert -d 'Certificate file that identifies this client' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l key -d 'Use this key for the certificate' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l user -d 'User to log in as: name[:password]; a missing password is asked for' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -s o -l output -d 'Format of the results; by default text, and benchmark under that name' -r -f -a "text\t''
json\t''
csv\t''
html\t''
benchmark\t''"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l report -d 'Also write an HTML report with plots to this file' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l seed -d 'Seed for random keys and values' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l server-pid -d 'Read processor time and memory from these local processes, instead of /metrics of the endpoints' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l vs -d 'Compare with these endpoints in alternating rounds; for suite, the command that starts the other server' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l vs-pid -d 'Processes of the servers to compare with' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l rounds -d 'Rounds on each side of a comparison' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l pause -d 'Pause between rounds, so that background work of one server does not slow the other' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l sequential-keys -d 'Draw the watched keys in sequence, not at random'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l target-leader -d 'Send only to the endpoint that is the leader'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l insecure-skip-tls-verify -d 'Trust any certificate of a server'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l sample -d 'Print a line for each second, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l precise -d 'Print all digits, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -l report-perfdash -d 'Also write percentiles for perfdash to $ARTIFACTS or ./_artifacts'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-get" -l watchers -d 'Watchers on all streams together' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-get" -l streams -d 'Watch streams, spread over the connections' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-get" -l events -d 'Past events for each watcher' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-get" -l endpoints -d 'Servers to send to; connections are spread over them in turn' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-get" -l auto-sync-interval -d 'If above 0, send to all voting members; the member list is read once, before the run' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-get" -l connections -l conns -d 'Connections to open; client N uses connection N modulo this' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-get" -l clients -d 'Clients, each with one request in flight' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-get" -l total -d 'Requests to send, by default 10000 (watch, watch-latency: 1000; mvcc: 100) unless --duration is given' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-get" -l duration -d 'Send for this long, such as 10s or 1m30s' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-get" -l rate -d 'Requests per second, with latency measured from the scheduled time; 0 means as fast as the server answers' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-get" -l arrivals -d 'How requests are spread at a rate; by default even, and limited under the name benchmark' -r -f -a "even\t'Open loop with equal intervals'
poisson\t'Open loop with random intervals, as from many independent clients'
limited\t'Closed loop that stays below the rate; latency counts from when a request is sent'"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-get" -l timeout -d 'Timeout for a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-get" -l dial-timeout -d 'Timeout for establishing a connection; 0 means that of a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-get" -l cacert -d 'CA bundle that verifies the servers\' certificates, instead of the system\'s CAs' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-get" -l cert -d 'Certificate file that identifies this client' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-get" -l key -d 'Use this key for the certificate' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-get" -l user -d 'User to log in as: name[:password]; a missing password is asked for' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-get" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-get" -s o -l output -d 'Format of the results; by default text, and benchmark under that name' -r -f -a "text\t''
json\t''
csv\t''
html\t''
benchmark\t''"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-get" -l report -d 'Also write an HTML report with plots to this file' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-get" -l seed -d 'Seed for random keys and values' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-get" -l server-pid -d 'Read processor time and memory from these local processes, instead of /metrics of the endpoints' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-get" -l vs -d 'Compare with these endpoints in alternating rounds; for suite, the command that starts the other server' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-get" -l vs-pid -d 'Processes of the servers to compare with' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-get" -l rounds -d 'Rounds on each side of a comparison' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-get" -l pause -d 'Pause between rounds, so that background work of one server does not slow the other' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-get" -l target-leader -d 'Send only to the endpoint that is the leader'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-get" -l insecure-skip-tls-verify -d 'Trust any certificate of a server'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-get" -l sample -d 'Print a line for each second, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-get" -l precise -d 'Print all digits, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-get" -l report-perfdash -d 'Also write percentiles for perfdash to $ARTIFACTS or ./_artifacts'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-get" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l streams -d 'Watch streams, spread over the connections' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l watchers-per-stream -d 'Watchers on each stream' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l put-total -d 'Number of puts; an alternative to --total or --duration' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l put-rate -d 'Puts per second, by default 100; an alternative to --rate' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l key-size -d 'Size of the key in bytes' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l val-size -d 'Size of each value in bytes' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l endpoints -d 'Servers to send to; connections are spread over them in turn' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l auto-sync-interval -d 'If above 0, send to all voting members; the member list is read once, before the run' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l connections -l conns -d 'Connections to open; client N uses connection N modulo this' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l clients -d 'Clients, each with one request in flight' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l total -d 'Requests to send, by default 10000 (watch, watch-latency: 1000; mvcc: 100) unless --duration is given' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l duration -d 'Send for this long, such as 10s or 1m30s' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l rate -d 'Requests per second, with latency measured from the scheduled time; 0 means as fast as the server answers' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l arrivals -d 'How requests are spread at a rate; by default even, and limited under the name benchmark' -r -f -a "even\t'Open loop with equal intervals'
poisson\t'Open loop with random intervals, as from many independent clients'
limited\t'Closed loop that stays below the rate; latency counts from when a request is sent'"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l timeout -d 'Timeout for a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l dial-timeout -d 'Timeout for establishing a connection; 0 means that of a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l cacert -d 'CA bundle that verifies the servers\' certificates, instead of the system\'s CAs' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l cert -d 'Certificate file that identifies this client' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l key -d 'Use this key for the certificate' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l user -d 'User to log in as: name[:password]; a missing password is asked for' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -s o -l output -d 'Format of the results; by default text, and benchmark under that name' -r -f -a "text\t''
json\t''
csv\t''
html\t''
benchmark\t''"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l report -d 'Also write an HTML report with plots to this file' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l seed -d 'Seed for random keys and values' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l server-pid -d 'Read processor time and memory from these local processes, instead of /metrics of the endpoints' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l vs -d 'Compare with these endpoints in alternating rounds; for suite, the command that starts the other server' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l vs-pid -d 'Processes of the servers to compare with' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l rounds -d 'Rounds on each side of a comparison' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l pause -d 'Pause between rounds, so that background work of one server does not slow the other' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l prevkv -d 'Ask for the previous value in each event'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l target-leader -d 'Send only to the endpoint that is the leader'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l insecure-skip-tls-verify -d 'Trust any certificate of a server'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l sample -d 'Print a line for each second, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l precise -d 'Print all digits, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -l report-perfdash -d 'Also write percentiles for perfdash to $ARTIFACTS or ./_artifacts'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from watch-latency" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease" -l grant -d 'Grant a new lease in each request instead' -r -f -a "true\t''
false\t''"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease" -l ttl -d 'Time to live of each lease, in seconds' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease" -l endpoints -d 'Servers to send to; connections are spread over them in turn' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease" -l auto-sync-interval -d 'If above 0, send to all voting members; the member list is read once, before the run' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease" -l connections -l conns -d 'Connections to open; client N uses connection N modulo this' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease" -l clients -d 'Clients, each with one request in flight' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease" -l total -d 'Requests to send, by default 10000 (watch, watch-latency: 1000; mvcc: 100) unless --duration is given' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease" -l duration -d 'Send for this long, such as 10s or 1m30s' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease" -l rate -d 'Requests per second, with latency measured from the scheduled time; 0 means as fast as the server answers' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease" -l arrivals -d 'How requests are spread at a rate; by default even, and limited under the name benchmark' -r -f -a "even\t'Open loop with equal intervals'
poisson\t'Open loop with random intervals, as from many independent clients'
limited\t'Closed loop that stays below the rate; latency counts from when a request is sent'"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease" -l timeout -d 'Timeout for a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease" -l dial-timeout -d 'Timeout for establishing a connection; 0 means that of a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease" -l cacert -d 'CA bundle that verifies the servers\' certificates, instead of the system\'s CAs' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease" -l cert -d 'Certificate file that identifies this client' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease" -l key -d 'Use this key for the certificate' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease" -l user -d 'User to log in as: name[:password]; a missing password is asked for' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease" -s o -l output -d 'Format of the results; by default text, and benchmark under that name' -r -f -a "text\t''
json\t''
csv\t''
html\t''
benchmark\t''"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease" -l report -d 'Also write an HTML report with plots to this file' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease" -l seed -d 'Seed for random keys and values' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease" -l server-pid -d 'Read processor time and memory from these local processes, instead of /metrics of the endpoints' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease" -l vs -d 'Compare with these endpoints in alternating rounds; for suite, the command that starts the other server' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease" -l vs-pid -d 'Processes of the servers to compare with' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease" -l rounds -d 'Rounds on each side of a comparison' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease" -l pause -d 'Pause between rounds, so that background work of one server does not slow the other' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease" -l target-leader -d 'Send only to the endpoint that is the leader'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease" -l insecure-skip-tls-verify -d 'Trust any certificate of a server'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease" -l sample -d 'Print a line for each second, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease" -l precise -d 'Print all digits, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease" -l report-perfdash -d 'Also write percentiles for perfdash to $ARTIFACTS or ./_artifacts'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease-keepalive" -l grant -d 'Grant a new lease in each request instead' -r -f -a "true\t''
false\t''"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease-keepalive" -l ttl -d 'Time to live of each lease, in seconds' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease-keepalive" -l endpoints -d 'Servers to send to; connections are spread over them in turn' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease-keepalive" -l auto-sync-interval -d 'If above 0, send to all voting members; the member list is read once, before the run' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease-keepalive" -l connections -l conns -d 'Connections to open; client N uses connection N modulo this' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease-keepalive" -l clients -d 'Clients, each with one request in flight' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease-keepalive" -l total -d 'Requests to send, by default 10000 (watch, watch-latency: 1000; mvcc: 100) unless --duration is given' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease-keepalive" -l duration -d 'Send for this long, such as 10s or 1m30s' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease-keepalive" -l rate -d 'Requests per second, with latency measured from the scheduled time; 0 means as fast as the server answers' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease-keepalive" -l arrivals -d 'How requests are spread at a rate; by default even, and limited under the name benchmark' -r -f -a "even\t'Open loop with equal intervals'
poisson\t'Open loop with random intervals, as from many independent clients'
limited\t'Closed loop that stays below the rate; latency counts from when a request is sent'"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease-keepalive" -l timeout -d 'Timeout for a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease-keepalive" -l dial-timeout -d 'Timeout for establishing a connection; 0 means that of a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease-keepalive" -l cacert -d 'CA bundle that verifies the servers\' certificates, instead of the system\'s CAs' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease-keepalive" -l cert -d 'Certificate file that identifies this client' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease-keepalive" -l key -d 'Use this key for the certificate' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease-keepalive" -l user -d 'User to log in as: name[:password]; a missing password is asked for' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease-keepalive" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease-keepalive" -s o -l output -d 'Format of the results; by default text, and benchmark under that name' -r -f -a "text\t''
json\t''
csv\t''
html\t''
benchmark\t''"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease-keepalive" -l report -d 'Also write an HTML report with plots to this file' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease-keepalive" -l seed -d 'Seed for random keys and values' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease-keepalive" -l server-pid -d 'Read processor time and memory from these local processes, instead of /metrics of the endpoints' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease-keepalive" -l vs -d 'Compare with these endpoints in alternating rounds; for suite, the command that starts the other server' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease-keepalive" -l vs-pid -d 'Processes of the servers to compare with' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease-keepalive" -l rounds -d 'Rounds on each side of a comparison' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease-keepalive" -l pause -d 'Pause between rounds, so that background work of one server does not slow the other' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease-keepalive" -l target-leader -d 'Send only to the endpoint that is the leader'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease-keepalive" -l insecure-skip-tls-verify -d 'Trust any certificate of a server'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease-keepalive" -l sample -d 'Print a line for each second, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease-keepalive" -l precise -d 'Print all digits, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease-keepalive" -l report-perfdash -d 'Also write percentiles for perfdash to $ARTIFACTS or ./_artifacts'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from lease-keepalive" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from login" -l endpoints -d 'Servers to send to; connections are spread over them in turn' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from login" -l auto-sync-interval -d 'If above 0, send to all voting members; the member list is read once, before the run' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from login" -l connections -l conns -d 'Connections to open; client N uses connection N modulo this' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from login" -l clients -d 'Clients, each with one request in flight' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from login" -l total -d 'Requests to send, by default 10000 (watch, watch-latency: 1000; mvcc: 100) unless --duration is given' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from login" -l duration -d 'Send for this long, such as 10s or 1m30s' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from login" -l rate -d 'Requests per second, with latency measured from the scheduled time; 0 means as fast as the server answers' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from login" -l arrivals -d 'How requests are spread at a rate; by default even, and limited under the name benchmark' -r -f -a "even\t'Open loop with equal intervals'
poisson\t'Open loop with random intervals, as from many independent clients'
limited\t'Closed loop that stays below the rate; latency counts from when a request is sent'"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from login" -l timeout -d 'Timeout for a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from login" -l dial-timeout -d 'Timeout for establishing a connection; 0 means that of a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from login" -l cacert -d 'CA bundle that verifies the servers\' certificates, instead of the system\'s CAs' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from login" -l cert -d 'Certificate file that identifies this client' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from login" -l key -d 'Use this key for the certificate' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from login" -l user -d 'User to log in as: name[:password]; a missing password is asked for' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from login" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from login" -s o -l output -d 'Format of the results; by default text, and benchmark under that name' -r -f -a "text\t''
json\t''
csv\t''
html\t''
benchmark\t''"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from login" -l report -d 'Also write an HTML report with plots to this file' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from login" -l seed -d 'Seed for random keys and values' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from login" -l server-pid -d 'Read processor time and memory from these local processes, instead of /metrics of the endpoints' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from login" -l vs -d 'Compare with these endpoints in alternating rounds; for suite, the command that starts the other server' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from login" -l vs-pid -d 'Processes of the servers to compare with' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from login" -l rounds -d 'Rounds on each side of a comparison' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from login" -l pause -d 'Pause between rounds, so that background work of one server does not slow the other' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from login" -l target-leader -d 'Send only to the endpoint that is the leader'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from login" -l insecure-skip-tls-verify -d 'Trust any certificate of a server'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from login" -l sample -d 'Print a line for each second, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from login" -l precise -d 'Print all digits, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from login" -l report-perfdash -d 'Also write percentiles for perfdash to $ARTIFACTS or ./_artifacts'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from login" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l nodes -d 'Nodes, each with a lease object' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l pods -d 'Pods at the start; each deleted pod is replaced' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l api-servers -d 'API servers, each of which watches all pods and node leases' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l prefix -d 'Prefix for the objects; it must have no keys' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l compact-interval -d 'Compact the history of the whole store at this interval; 0 means never' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l compact-index-delta -d 'Revisions that a compaction keeps' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l endpoints -d 'Servers to send to; connections are spread over them in turn' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l auto-sync-interval -d 'If above 0, send to all voting members; the member list is read once, before the run' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l connections -l conns -d 'Connections to open; client N uses connection N modulo this' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l clients -d 'Clients, each with one request in flight' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l total -d 'Requests to send, by default 10000 (watch, watch-latency: 1000; mvcc: 100) unless --duration is given' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l duration -d 'Send for this long, such as 10s or 1m30s' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l rate -d 'Requests per second, with latency measured from the scheduled time; 0 means as fast as the server answers' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l arrivals -d 'How requests are spread at a rate; by default even, and limited under the name benchmark' -r -f -a "even\t'Open loop with equal intervals'
poisson\t'Open loop with random intervals, as from many independent clients'
limited\t'Closed loop that stays below the rate; latency counts from when a request is sent'"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l timeout -d 'Timeout for a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l dial-timeout -d 'Timeout for establishing a connection; 0 means that of a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l cacert -d 'CA bundle that verifies the servers\' certificates, instead of the system\'s CAs' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l cert -d 'Certificate file that identifies this client' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l key -d 'Use this key for the certificate' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l user -d 'User to log in as: name[:password]; a missing password is asked for' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -s o -l output -d 'Format of the results; by default text, and benchmark under that name' -r -f -a "text\t''
json\t''
csv\t''
html\t''
benchmark\t''"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l report -d 'Also write an HTML report with plots to this file' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l seed -d 'Seed for random keys and values' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l server-pid -d 'Read processor time and memory from these local processes, instead of /metrics of the endpoints' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l vs -d 'Compare with these endpoints in alternating rounds; for suite, the command that starts the other server' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l vs-pid -d 'Processes of the servers to compare with' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l rounds -d 'Rounds on each side of a comparison' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l pause -d 'Pause between rounds, so that background work of one server does not slow the other' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l keep -d 'Keep the objects instead of deleting the prefix afterwards'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l target-leader -d 'Send only to the endpoint that is the leader'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l insecure-skip-tls-verify -d 'Trust any certificate of a server'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l sample -d 'Print a line for each second, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l precise -d 'Print all digits, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -l report-perfdash -d 'Also write percentiles for perfdash to $ARTIFACTS or ./_artifacts'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from kubernetes" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l nodes -d 'Nodes, each with a lease object' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l pods -d 'Pods at the start; each deleted pod is replaced' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l api-servers -d 'API servers, each of which watches all pods and node leases' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l prefix -d 'Prefix for the objects; it must have no keys' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l compact-interval -d 'Compact the history of the whole store at this interval; 0 means never' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l compact-index-delta -d 'Revisions that a compaction keeps' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l endpoints -d 'Servers to send to; connections are spread over them in turn' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l auto-sync-interval -d 'If above 0, send to all voting members; the member list is read once, before the run' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l connections -l conns -d 'Connections to open; client N uses connection N modulo this' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l clients -d 'Clients, each with one request in flight' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l total -d 'Requests to send, by default 10000 (watch, watch-latency: 1000; mvcc: 100) unless --duration is given' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l duration -d 'Send for this long, such as 10s or 1m30s' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l rate -d 'Requests per second, with latency measured from the scheduled time; 0 means as fast as the server answers' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l arrivals -d 'How requests are spread at a rate; by default even, and limited under the name benchmark' -r -f -a "even\t'Open loop with equal intervals'
poisson\t'Open loop with random intervals, as from many independent clients'
limited\t'Closed loop that stays below the rate; latency counts from when a request is sent'"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l timeout -d 'Timeout for a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l dial-timeout -d 'Timeout for establishing a connection; 0 means that of a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l cacert -d 'CA bundle that verifies the servers\' certificates, instead of the system\'s CAs' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l cert -d 'Certificate file that identifies this client' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l key -d 'Use this key for the certificate' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l user -d 'User to log in as: name[:password]; a missing password is asked for' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -s o -l output -d 'Format of the results; by default text, and benchmark under that name' -r -f -a "text\t''
json\t''
csv\t''
html\t''
benchmark\t''"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l report -d 'Also write an HTML report with plots to this file' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l seed -d 'Seed for random keys and values' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l server-pid -d 'Read processor time and memory from these local processes, instead of /metrics of the endpoints' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l vs -d 'Compare with these endpoints in alternating rounds; for suite, the command that starts the other server' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l vs-pid -d 'Processes of the servers to compare with' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l rounds -d 'Rounds on each side of a comparison' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l pause -d 'Pause between rounds, so that background work of one server does not slow the other' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l keep -d 'Keep the objects instead of deleting the prefix afterwards'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l target-leader -d 'Send only to the endpoint that is the leader'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l insecure-skip-tls-verify -d 'Trust any certificate of a server'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l sample -d 'Print a line for each second, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l precise -d 'Print all digits, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -l report-perfdash -d 'Also write percentiles for perfdash to $ARTIFACTS or ./_artifacts'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from k8s" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from mvcc" -l batch-interval -d 'Commit to disk after this many milliseconds' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from mvcc" -l batch-limit -d 'Commit to disk after this many puts' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from mvcc" -l endpoints -d 'Servers to send to; connections are spread over them in turn' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from mvcc" -l auto-sync-interval -d 'If above 0, send to all voting members; the member list is read once, before the run' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from mvcc" -l connections -l conns -d 'Connections to open; client N uses connection N modulo this' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from mvcc" -l clients -d 'Clients, each with one request in flight' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from mvcc" -l total -d 'Requests to send, by default 10000 (watch, watch-latency: 1000; mvcc: 100) unless --duration is given' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from mvcc" -l duration -d 'Send for this long, such as 10s or 1m30s' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from mvcc" -l rate -d 'Requests per second, with latency measured from the scheduled time; 0 means as fast as the server answers' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from mvcc" -l arrivals -d 'How requests are spread at a rate; by default even, and limited under the name benchmark' -r -f -a "even\t'Open loop with equal intervals'
poisson\t'Open loop with random intervals, as from many independent clients'
limited\t'Closed loop that stays below the rate; latency counts from when a request is sent'"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from mvcc" -l timeout -d 'Timeout for a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from mvcc" -l dial-timeout -d 'Timeout for establishing a connection; 0 means that of a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from mvcc" -l cacert -d 'CA bundle that verifies the servers\' certificates, instead of the system\'s CAs' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from mvcc" -l cert -d 'Certificate file that identifies this client' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from mvcc" -l key -d 'Use this key for the certificate' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from mvcc" -l user -d 'User to log in as: name[:password]; a missing password is asked for' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from mvcc" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from mvcc" -s o -l output -d 'Format of the results; by default text, and benchmark under that name' -r -f -a "text\t''
json\t''
csv\t''
html\t''
benchmark\t''"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from mvcc" -l report -d 'Also write an HTML report with plots to this file' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from mvcc" -l seed -d 'Seed for random keys and values' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from mvcc" -l server-pid -d 'Read processor time and memory from these local processes, instead of /metrics of the endpoints' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from mvcc" -l vs -d 'Compare with these endpoints in alternating rounds; for suite, the command that starts the other server' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from mvcc" -l vs-pid -d 'Processes of the servers to compare with' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from mvcc" -l rounds -d 'Rounds on each side of a comparison' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from mvcc" -l pause -d 'Pause between rounds, so that background work of one server does not slow the other' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from mvcc" -l target-leader -d 'Send only to the endpoint that is the leader'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from mvcc" -l insecure-skip-tls-verify -d 'Trust any certificate of a server'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from mvcc" -l sample -d 'Print a line for each second, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from mvcc" -l precise -d 'Print all digits, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from mvcc" -l report-perfdash -d 'Also write percentiles for perfdash to $ARTIFACTS or ./_artifacts'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from mvcc" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from mvcc" -f -a "put" -d 'Put random keys; the results count single puts, also in transactions'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from suite" -l members -d 'Members on each side' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from suite" -l only -d 'Run only these loads' -r -f -a "put-1\t''
put-100\t''
put-1000\t''
put-random\t''
put-open-loop\t''
get\t''
get-serializable\t''
list\t''
txn\t''
stm\t''
keep-alive\t''
watch\t''
kubernetes\t''"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from suite" -l dir -d 'Directory for the temporary data of the servers, on the disk to measure' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from suite" -l endpoints -d 'Servers to send to; connections are spread over them in turn' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from suite" -l auto-sync-interval -d 'If above 0, send to all voting members; the member list is read once, before the run' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from suite" -l connections -l conns -d 'Connections to open; client N uses connection N modulo this' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from suite" -l clients -d 'Clients, each with one request in flight' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from suite" -l total -d 'Requests to send, by default 10000 (watch, watch-latency: 1000; mvcc: 100) unless --duration is given' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from suite" -l duration -d 'Send for this long, such as 10s or 1m30s' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from suite" -l rate -d 'Requests per second, with latency measured from the scheduled time; 0 means as fast as the server answers' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from suite" -l arrivals -d 'How requests are spread at a rate; by default even, and limited under the name benchmark' -r -f -a "even\t'Open loop with equal intervals'
poisson\t'Open loop with random intervals, as from many independent clients'
limited\t'Closed loop that stays below the rate; latency counts from when a request is sent'"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from suite" -l timeout -d 'Timeout for a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from suite" -l dial-timeout -d 'Timeout for establishing a connection; 0 means that of a request' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from suite" -l cacert -d 'CA bundle that verifies the servers\' certificates, instead of the system\'s CAs' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from suite" -l cert -d 'Certificate file that identifies this client' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from suite" -l key -d 'Use this key for the certificate' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from suite" -l user -d 'User to log in as: name[:password]; a missing password is asked for' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from suite" -l password -d 'Password of the user' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from suite" -s o -l output -d 'Format of the results; by default text, and benchmark under that name' -r -f -a "text\t''
json\t''
csv\t''
html\t''
benchmark\t''"
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from suite" -l report -d 'Also write an HTML report with plots to this file' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from suite" -l seed -d 'Seed for random keys and values' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from suite" -l server-pid -d 'Read processor time and memory from these local processes, instead of /metrics of the endpoints' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from suite" -l vs -d 'Compare with these endpoints in alternating rounds; for suite, the command that starts the other server' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from suite" -l vs-pid -d 'Processes of the servers to compare with' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from suite" -l rounds -d 'Rounds on each side of a comparison' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from suite" -l pause -d 'Pause between rounds, so that background work of one server does not slow the other' -r
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from suite" -l target-leader -d 'Send only to the endpoint that is the leader'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from suite" -l insecure-skip-tls-verify -d 'Trust any certificate of a server'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from suite" -l sample -d 'Print a line for each second, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from suite" -l precise -d 'Print all digits, in the format benchmark'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from suite" -l report-perfdash -d 'Also write percentiles for perfdash to $ARTIFACTS or ./_artifacts'
complete -c quorate -n "__fish_quorate_using_subcommand bench; and __fish_seen_subcommand_from suite" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand sim" -l seed -d 'Run only this seed' -r
complete -c quorate -n "__fish_quorate_using_subcommand sim" -l seeds -d 'Run this many seeds' -r
complete -c quorate -n "__fish_quorate_using_subcommand sim" -l first-seed -d 'First seed to run' -r
complete -c quorate -n "__fish_quorate_using_subcommand sim" -l time -d 'Begin no new run after this many seconds' -r
complete -c quorate -n "__fish_quorate_using_subcommand sim" -l jobs -d 'Number of parallel runs; by default the number of processors' -r
complete -c quorate -n "__fish_quorate_using_subcommand sim" -l members -d 'Members of each cluster; derived from the seed if not given' -r
complete -c quorate -n "__fish_quorate_using_subcommand sim" -l fault-secs -d 'Seconds of simulated time in which faults happen; derived from the seed if not given' -r
complete -c quorate -n "__fish_quorate_using_subcommand sim" -l scenario -d 'Scenario to run, such as the conditions of a known etcd bug' -r
complete -c quorate -n "__fish_quorate_using_subcommand sim" -l without -d 'Kinds of faults to disable' -r
complete -c quorate -n "__fish_quorate_using_subcommand sim" -l faults -d 'Inject at most this many faults' -r
complete -c quorate -n "__fish_quorate_using_subcommand sim" -l clients -d 'Use at most this many clients' -r
complete -c quorate -n "__fish_quorate_using_subcommand sim" -l keep-going -d 'Continue after a failing run'
complete -c quorate -n "__fish_quorate_using_subcommand sim" -l trace -d 'Print every event of the run'
complete -c quorate -n "__fish_quorate_using_subcommand sim" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand recover; and not __fish_seen_subcommand_from plan apply" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand recover; and not __fish_seen_subcommand_from plan apply" -f -a "plan" -d 'Inspect the surviving data directories and print a recovery plan'
complete -c quorate -n "__fish_quorate_using_subcommand recover; and not __fish_seen_subcommand_from plan apply" -f -a "apply" -d 'Create the data directory of a new cluster from that of a surviving member'
complete -c quorate -n "__fish_quorate_using_subcommand recover; and __fish_seen_subcommand_from plan" -l wal-dir -d 'Directories of the raft logs, if they are separate; one per data directory, in the same order' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand recover; and __fish_seen_subcommand_from plan" -s w -l write-out -d 'Set the output format' -r -f -a "simple\t''
json\t''"
complete -c quorate -n "__fish_quorate_using_subcommand recover; and __fish_seen_subcommand_from plan" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand recover; and __fish_seen_subcommand_from apply" -l from -d 'Data directory to recover from; its member must be stopped' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand recover; and __fish_seen_subcommand_from apply" -l from-wal-dir -d 'Directory of its raft log, if that is not in the data directory' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand recover; and __fish_seen_subcommand_from apply" -l data-dir -d 'Data directory to write; absent or empty' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand recover; and __fish_seen_subcommand_from apply" -l wal-dir -d 'Write the raft log to this directory instead; absent or empty' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand recover; and __fish_seen_subcommand_from apply" -l name -d 'Set the name of the member that the directory is for' -r
complete -c quorate -n "__fish_quorate_using_subcommand recover; and __fish_seen_subcommand_from apply" -l initial-advertise-peer-urls -d 'Advertise these URLs to the other members' -r
complete -c quorate -n "__fish_quorate_using_subcommand recover; and __fish_seen_subcommand_from apply" -l initial-cluster -d 'Name the members of the new cluster as a list of NAME=URL; by default only this member' -r
complete -c quorate -n "__fish_quorate_using_subcommand recover; and __fish_seen_subcommand_from apply" -l initial-cluster-token -d 'Set a token that distinguishes this cluster from others; by default derived from the old cluster\'s id and the end of its log' -r
complete -c quorate -n "__fish_quorate_using_subcommand recover; and __fish_seen_subcommand_from apply" -l bump-revision -d 'Raise the revision by this amount, to exceed all revisions of the old cluster; 0 keeps the revision' -r
complete -c quorate -n "__fish_quorate_using_subcommand recover; and __fish_seen_subcommand_from apply" -l mark-compacted -d 'Mark all history as compacted, so that clients with an old revision get an error' -r -f -a "true\t''
false\t''"
complete -c quorate -n "__fish_quorate_using_subcommand recover; and __fish_seen_subcommand_from apply" -s w -l write-out -d 'Set the output format' -r -f -a "simple\t''
json\t''"
complete -c quorate -n "__fish_quorate_using_subcommand recover; and __fish_seen_subcommand_from apply" -l dry-run -d 'Check everything and print what would be written'
complete -c quorate -n "__fish_quorate_using_subcommand recover; and __fish_seen_subcommand_from apply" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand cert; and not __fish_seen_subcommand_from check" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand cert; and not __fish_seen_subcommand_from check" -f -a "check" -d 'Check a certificate, key, CA bundle and revocation list, and show when they expire'
complete -c quorate -n "__fish_quorate_using_subcommand cert; and __fish_seen_subcommand_from check" -l cert -d 'Certificate, followed by its intermediate certificates' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand cert; and __fish_seen_subcommand_from check" -l key -d 'Key of the certificate' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand cert; and __fish_seen_subcommand_from check" -l ca -l cacert -d 'CA bundle that must verify the certificate' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand cert; and __fish_seen_subcommand_from check" -l crl -d 'List of revoked certificates' -r -F
complete -c quorate -n "__fish_quorate_using_subcommand cert; and __fish_seen_subcommand_from check" -l host -d 'Host names, IP addresses or URLs of the server, separated by commas' -r
complete -c quorate -n "__fish_quorate_using_subcommand cert; and __fish_seen_subcommand_from check" -l for -d 'Role of the certificate\'s owner; a member is both server and client' -r -f -a "server\t''
client\t''
member\t''"
complete -c quorate -n "__fish_quorate_using_subcommand cert; and __fish_seen_subcommand_from check" -s w -l write-out -d 'Output format' -r -f -a "simple\t''
json\t''"
complete -c quorate -n "__fish_quorate_using_subcommand cert; and __fish_seen_subcommand_from check" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c quorate -n "__fish_quorate_using_subcommand generate; and not __fish_seen_subcommand_from completions man" -s h -l help -d 'Print help'
complete -c quorate -n "__fish_quorate_using_subcommand generate; and not __fish_seen_subcommand_from completions man" -f -a "completions" -d 'Write the completion scripts of all shells'
complete -c quorate -n "__fish_quorate_using_subcommand generate; and not __fish_seen_subcommand_from completions man" -f -a "man" -d 'Write a manual page for each command'
complete -c quorate -n "__fish_quorate_using_subcommand generate; and __fish_seen_subcommand_from completions" -s h -l help -d 'Print help'
complete -c quorate -n "__fish_quorate_using_subcommand generate; and __fish_seen_subcommand_from man" -s h -l help -d 'Print help'
