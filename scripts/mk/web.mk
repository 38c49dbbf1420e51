# web.mk: the status page's files, which the assembler includes in the server.
$(O)/obj/server/web/assets.o: $(wildcard server/web/status.*)
