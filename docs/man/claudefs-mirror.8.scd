claudefs-mirror(8)

# NAME

claudefs-mirror - carry ClaudeFS volumes between sites

# SYNOPSIS

*claudefs-mirror* [--listen _ADDRESS_[:_PORT_]] [--tls _DIR_] [_SERVERS_]

*claudefs-mirror* --local _ID_ [--tls _DIR_] [_SERVERS_]

# DESCRIPTION

*claudefs-mirror* is the agent for all mirrors of one cluster, which are set up with *claudefs
mirror*. _SERVERS_ is a comma-separated list of that cluster's servers. Without it, the agent takes
the servers and the credentials from _/etc/claudefs/claudefsd.conf_, or else uses localhost. The
agent needs no mount and keeps no state. Run one at each site, or two on different machines, so that
either continues when the other fails.

The site where a mirror began as the primary always connects to the other one, also after a
promotion. The connection uses TLS 1.3 with the secret from the mirror's token, which gives access
to that volume only. The sites need no common certificate authority.

The agent logs to standard error. It runs at nice 10, unless started with a value other than 0.

# OPTIONS

*--listen* _ADDRESS_[:_PORT_]
	Where other sites connect. The default is port 9530 of all addresses.

*--tls* _DIR_
	Client credentials without restrictions, if the cluster uses TLS. The default is
	$CLAUDEFS_TLS, and then, without _SERVERS_, those of this machine's server.

*--local* _ID_
	Serve only the mirror with this hexadecimal id, whose ends are both in this cluster, and exit
	when they are removed. *claudefs volume move* uses this.

*-h*, *--help*; *-V*, *--version*
	Print the usage or the version.

# EXIT STATUS

0 after SIGTERM or SIGINT; an interrupted round resumes later. 1 if the agent cannot listen or reach
its cluster at the start. 2 for invalid arguments.

# FILES

_/etc/claudefs/mirror.env_
	Sets SERVERS and OPTIONS for claudefs-mirror.service.

# SEE ALSO

*claudefs*(1), *claudefsd*(8)
