#include "textflag.h"

// func findWithVectors(text string, from, to int, limits []int, n int, delimiter byte) int
//
// SI is the text, DX the offset in it, DI the limits, and BX their number. AX has a bit for each delimiter.
TEXT ·findWithVectors(SB), NOSPLIT, $0-80
	MOVQ         text_base+0(FP), SI
	MOVQ         from+16(FP), DX
	MOVQ         limits_base+32(FP), DI
	MOVQ         n+56(FP), BX
	MOVBLZX      delimiter+64(FP), AX
	VMOVD        AX, X2
	VPBROADCASTB X2, Y2
	MOVL         $64, R9
	JMP          block

store:
	TZCNTQ AX, CX
	ADDQ   DX, CX
	MOVQ   CX, (R8)
	ADDQ   $8, R8
	BLSRQ  AX, AX
	JNZ    store

next:
	ADDQ $64, DX

block:
	MOVQ      to+24(FP), R10
	SUBQ      DX, R10
	JLE       done
	CMPQ      R10, R9
	CMOVQGT   R9, R10
	VPCMPEQB  (SI)(DX*1), Y2, Y0
	VPCMPEQB  32(SI)(DX*1), Y2, Y1
	VPMOVMSKB Y0, AX
	VPMOVMSKB Y1, CX
	SHLQ      $32, CX
	ORQ       CX, AX
	BZHIQ     R10, AX, AX
	JZ        next
	LEAQ      (DI)(BX*8), R8
	POPCNTQ   AX, CX
	ADDQ      CX, BX
	CMPQ      BX, limits_len+40(FP)
	JLE       store

done:
	MOVQ BX, ret+72(FP)
	VZEROUPPER
	RET
